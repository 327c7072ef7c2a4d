import { useActionState } from "react";

export function Form({ label, button, onSubmit }) {
  const [failure, submit, isPending] = useActionState((_, fields) => {
    const text = fields.get("text");
    return onSubmit(text).then(() => null, ({ message }) => ({ message, text }));
  }, null);
  return (
    <form action={submit}>
      <input
        name="text"
        aria-label={label}
        placeholder={label}
        defaultValue={failure?.text}
        required
      />
      <button type="submit" disabled={isPending}>{button}</button>
      {failure && <p role="alert">{failure.message}</p>}
    </form>
  );
}
