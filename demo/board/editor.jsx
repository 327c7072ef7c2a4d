import { useLock } from "@kvorum/kvorum/react";
import { useEffect, useState } from "react";
import { NOT_BLANK } from "./form.jsx";

export function Editor({ text, isReadOnly, onType, ...props }) {
  const [attempt, setAttempt] = useState(0);
  return (
    <form onSubmit={(event) => event.preventDefault()}>
      <input
        id={`${props.name}/title`}
        name="text"
        aria-label="New title"
        value={text}
        onChange={(event) => onType(event.target.value)}
        readOnly={isReadOnly}
        {...NOT_BLANK}
      />
      <SaveButton key={attempt} {...props} onRetry={() => setAttempt(attempt + 1)} />
    </form>
  );
}

function SaveButton({ client, name, user, onLock, onSave, onRetry }) {
  const lockName = name.replace("/cards/", "/locks/");
  const { value: held, error } = useLock(client, lockName, { label: user });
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
  function save({ target: { form } }) {
    if (form.reportValidity()) onSave(form.text.value.trim(), held);
  }
  return <button type="submit" onClick={save}>Save</button>;
}
