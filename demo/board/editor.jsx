import { useLock } from "@kvorum/kvorum/react";
import { useEffect, useState } from "react";

export function Editor({ title, ...props }) {
  const [attempt, setAttempt] = useState(0);
  return (
    <form onSubmit={(event) => event.preventDefault()}>
      <input name="text" aria-label="New title" defaultValue={title} required />
      <SaveButton key={attempt} {...props} onRetry={() => setAttempt(attempt + 1)} />
    </form>
  );
}

function SaveButton({ client, name, onLock, onSave, onRetry }) {
  const { value: held, error } = useLock(client, name.replace("/cards/", "/locks/"));
  useEffect(() => {
    onLock(held && name);
    return () => onLock(null);
  }, [held]);
  if (error) {
    return (
      <>
        <button type="button" onClick={onRetry}>Lock again</button>
        <p role="alert">You do not hold this card's lock, so your title is not saved yet.</p>
      </>
    );
  }
  if (held === null) return <p>Waiting for this card's lock…</p>;
  const save = ({ target: { form } }) => form.reportValidity() && onSave(form.text.value, held);
  return <button type="submit" onClick={save}>Save</button>;
}
