import type { VNode } from "preact";
import { useRef } from "preact/hooks";

/** The field `password`, and its repetition. Their form cannot be submitted while they differ. */
export function NewPassword({ label }: { readonly label: string }): VNode {
  const first = useRef<HTMLInputElement>(null);
  const second = useRef<HTMLInputElement>(null);
  const compare = () => {
    const isSame = first.current?.value === second.current?.value;
    second.current?.setCustomValidity(isSame ? "" : "The passwords differ.");
  };
  const masked = { type: "password", autocomplete: "new-password", required: true } as const;
  return (
    <>
      <label>
        {label}
        <input ref={first} name="password" onInput={compare} {...masked} />
      </label>
      <label>
        Repeat the password
        <input ref={second} onInput={compare} {...masked} />
      </label>
    </>
  );
}
