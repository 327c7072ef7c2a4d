import { useState } from "react";

/** The properties of an input that refuses an empty or blank text. */
export const NOT_BLANK = { required: true, pattern: ".*\\S.*", title: "Type more than spaces" };

export function Form({ label, button, text, onType, onSubmit }) {
  const [failure, setFailure] = useState(null);
  async function submit(event) {
    event.preventDefault();
    setFailure(null);
    try {
      await onSubmit(text.trim());
      onType("");
    } catch (error) {
      setFailure(error);
    }
  }
  return (
    <form onSubmit={submit}>
      <input
        name="text"
        aria-label={label}
        placeholder={label}
        value={text}
        onChange={(event) => onType(event.target.value)}
        {...NOT_BLANK}
      />
      <button type="submit">{button}</button>
      {failure && <p role="alert">{failure.message}</p>}
    </form>
  );
}
