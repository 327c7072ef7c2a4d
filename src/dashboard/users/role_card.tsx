import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { escapeMisleading, textToKey } from "../../base/key_text.ts";
import {
  type Access,
  type KeyRange,
  type KvorumClient,
  type Permission,
  Roles,
} from "../../client/mod.ts";
import { Chip } from "../ui/chip.tsx";
import { ConfirmButton } from "../ui/confirm_button.tsx";
import { rangeText } from "../session/permitted_ranges.ts";
import { prepareReset, submitHandler } from "../ui/forms.ts";
import type { ChangeProps } from "../ui/hooks.ts";
import { Question } from "../ui/question.tsx";
import { ACCESS_NAMES, PermissionText } from "./permission_text.tsx";

/** An explicit choice, so that an empty field cannot grant access to all keys. */
const ALL = "all keys";
/** The range types of the form, each with the range for its key field. */
const KINDS: Readonly<Record<string, (key: Uint8Array) => KeyRange>> = {
  "keys with prefix": (prefix) => ({ prefix }),
  "single key": (key) => key,
  "keys starting at": (from) => ({ from }),
  [ALL]: () => ({ all: true }),
};

interface RoleCardProps extends ChangeProps {
  readonly role: { readonly name: string; readonly permissions: readonly Permission[] };
  readonly client: KvorumClient;
}

/** A grant that waits for a confirmation. */
interface PendingGrant {
  readonly question: string;
  readonly action: "grant" | "replace";
  readonly grant: () => Promise<void>;
}

/** One role, with forms to change its permissions. */
export function RoleCard({ role, client, isBusy, onChange }: RoleCardProps): VNode {
  const { name, permissions } = role;
  const [kind, setKind] = useState("");
  const [pending, setPending] = useState<PendingGrant | null>(null);
  const roles = new Roles(client);
  const submit = submitHandler((field, form) =>
    onChange(async () => {
      const reset = prepareReset(form);
      const access = field("access") as Access;
      const range = KINDS[field("kind")](textToKey(field("key")));
      const grant = async () => {
        await roles.grant(name, access, range);
        if (reset()) setKind("");
      };
      // A role has one permission for each range, so a grant can take access away.
      const keys = rangeText(range);
      const held = (await roles.permissions(name)).find((it) => rangeText(it.range) === keys);
      const granted = ACCESS_NAMES[access];
      if (held !== undefined && held.access !== access && access !== "readwrite") {
        const question = `Replace “${ACCESS_NAMES[held.access]}” with “${granted}” for ${keys}?`;
        setPending({ question, action: "replace", grant });
      } else if (keys === ALL) {
        const question = `Let the role ${escapeMisleading(name)} ${granted} all keys?`;
        setPending({ question, action: "grant", grant });
      } else await grant();
    })
  );
  return (
    <li aria-label={`Role ${name}`}>
      <h3>{escapeMisleading(name)}</h3>
      <div class="chips">
        {permissions.map((permission) => (
          <Chip
            key={`${permission.access} ${rangeText(permission.range)}`}
            removal={`Revoke ${rangeText(permission.range)} from role ${name}`}
            disabled={isBusy}
            onRemove={() => onChange(() => roles.revoke(name, permission.range))}
          >
            <PermissionText permission={permission} />
          </Chip>
        ))}
      </div>
      {permissions.length === 0 && <p class="hint">No permissions.</p>}
      <form class="new" onSubmit={submit}>
        <select name="access" aria-label="Access">
          {Object.entries(ACCESS_NAMES).map(([access, text]) => (
            <option key={access} value={access}>{text}</option>
          ))}
        </select>
        <select
          name="kind"
          aria-label="Range type"
          onChange={({ currentTarget }) => setKind(currentTarget.value)}
        >
          {Object.keys(KINDS).map((kind) => <option key={kind}>{kind}</option>)}
        </select>
        <input
          name="key"
          aria-label="Key"
          placeholder="orders/"
          autocapitalize="none"
          required
          disabled={kind === ALL}
        />
        <button type="submit" disabled={isBusy}>Grant</button>
        <ConfirmButton
          question={`Delete ${name}?`}
          disabled={isBusy}
          onClick={() => onChange(() => roles.remove(name))}
        >
          Delete role
        </ConfirmButton>
      </form>
      {pending !== null && (
        <Question
          text={pending.question}
          action={pending.action}
          onConfirm={() => onChange(pending.grant)}
          onClose={() => setPending(null)}
        />
      )}
    </li>
  );
}
