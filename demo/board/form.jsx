import { useState } from "react";

export function Form({ label, button, onSubmit }) {
  const [failure, setFailure] = useState(null);
  async function submit(event) {
    event.preventDefault();
    const input = event.target.text;
    const text = input.value;
    input.value = "";
    setFailure(null);
    try {
      if (await onSubmit(text) === false) input.value ||= text;
    } catch (error) {
      input.value ||= text;
      setFailure(error);
    }
  }
  return (
    <form onSubmit={submit}>
      <input name="text" aria-label={label} placeholder={label} required />
      <button type="submit">{button}</button>
      {failure && <p role="alert">{failure.message}</p>}
    </form>
  );
}
