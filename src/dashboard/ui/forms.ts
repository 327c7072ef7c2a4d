/** Returns the text of a form's field by its name. */
export type ReadField = (name: string) => string;

/** Creates a form's `onSubmit` listener, which keeps the page from navigating. */
export function submitHandler(
  handle: (field: ReadField, form: HTMLFormElement) => void,
): (event: SubmitEvent) => void {
  return (event) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const data = new FormData(form);
    handle((name) => String(data.get(name) ?? ""), form);
  };
}

/**
 * Call this when a form is submitted. The returned function resets the form, and returns true. If
 * the user has changed a field meanwhile, it only empties the unchanged inputs, and returns false.
 */
export function prepareReset(form: HTMLFormElement): () => boolean {
  const fields = [...form.querySelectorAll<HTMLInputElement | HTMLSelectElement>("input, select")];
  const sent = fields.map(({ value }) => value);
  return () => {
    const unchanged = fields.filter(({ value }, at) => value === sent[at]);
    const isUnchanged = unchanged.length === fields.length;
    if (isUnchanged) form.reset();
    else for (const field of unchanged) if (field instanceof HTMLInputElement) field.value = "";
    return isUnchanged;
  };
}
