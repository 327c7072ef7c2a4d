import { SessionLostError } from "@kvorum/kvorum";
import { useLock } from "@kvorum/kvorum/react";
import { useEffect, useState } from "react";
import { NOT_BLANK } from "./form.jsx";

/** Requests a lost lock again. That is safe here, because a save also compares the title. */
function useCardLock(client, name, user) {
  const [isLost, setLost] = useState(false);
  const lockName = isLost ? null : name.replace("/cards/", "/locks/");
  const lock = useLock(client, lockName, { label: user });
  useEffect(() => setLost(lock.error instanceof SessionLostError), [lock.error]);
  return { ...lock, retry: () => setLost(true) };
}

/** The field always takes input. Only a save waits, for the lock and for the previous save. */
export function Editor({ client, name, user, cards, edits, reason }) {
  const lock = useCardLock(client, name, user);
  const [queued, setQueued] = useState(null);
  const [sent, setSent] = useState(null);
  const [hasFailed, setFailed] = useState(false);
  useEffect(() => {
    if (queued === null || sent !== null || lock.value === null) return;
    setQueued(null);
    setSent(queued);
    edits.save(name, queued, lock.value).then((isStored) => {
      setSent(null);
      setFailed(!isStored);
    });
  }, [queued, sent, lock.value]);

  const title = cards.titles.get(name);
  const draft = edits.texts.get(name);
  const isDeleted = cards.isDeleted(name);
  const isOutdated = draft !== undefined && title !== undefined &&
    ![edits.bases.get(name), sent, draft.trim()].includes(title);

  function submit(event) {
    event.preventDefault();
    setFailed(false);
    if (lock.error) lock.retry();
    if (draft === undefined) edits.close(name);
    else setQueued(draft.trim());
  }

  function replace({ target: { form } }) {
    edits.setBase(name, title);
    form.requestSubmit();
  }

  function note() {
    if (isDeleted) return "This card was deleted.";
    if (isOutdated) return `Not saved: the title has changed to "${title}" since you began.`;
    if (sent !== null) return "Saving…";
    if (hasFailed) return `Not saved: ${reason(cards.errors.cards)}`;
    if (lock.error) return `You can type, but not save yet: ${reason(lock.error)}`;
    if (lock.value === null) return "You can type. Saving waits for this card's lock.";
    return `Editing "${title ?? draft}"`;
  }

  const cancel = () => edits.close(name);
  return (
    <form
      className="editor"
      data-returns-to={name}
      aria-busy={queued !== null || sent !== null}
      onSubmit={submit}
      onKeyDown={({ key, nativeEvent }) => key === "Escape" && !nativeEvent.isComposing && cancel()}
    >
      <p aria-live="polite" className={isDeleted || isOutdated || hasFailed ? "problem" : ""}>
        {note()}{" "}
        {/* These do not take the place of Save, which a user may press without looking. */}
        {isOutdated && <button type="button" onClick={replace}>Replace it</button>}
        {isDeleted && <button type="button" onClick={() => edits.addAgain(name)}>Add again</button>}
      </p>
      <input
        id="title"
        name="text"
        aria-label="New title"
        autoFocus
        value={draft ?? title ?? ""}
        onChange={(event) => edits.type(name, event.target.value)}
        {...NOT_BLANK}
      />
      {!isOutdated && !isDeleted && <button type="submit">{queued ? "Waiting…" : "Save"}</button>}
      <button type="button" onClick={cancel}>Cancel</button>
    </form>
  );
}
