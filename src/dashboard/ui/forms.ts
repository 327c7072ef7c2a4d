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
