import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { escapeMisleading } from "../../base/key_text.ts";
import { type KvorumClient, Users } from "../../client/mod.ts";
import { Chip } from "../ui/chip.tsx";
import { ConfirmButton } from "../ui/confirm_button.tsx";
import { submitHandler } from "../ui/forms.ts";
import type { ChangeProps } from "../ui/hooks.ts";
import { Question } from "../ui/question.tsx";
import { NewPassword } from "./new_password.tsx";

/** The name of the root user and of its role. Neither can be removed here. */
const ROOT = "root";

interface UserRowProps extends ChangeProps {
  readonly user: { readonly name: string; readonly roles: readonly string[] };
  /** The names of all roles. */
  readonly roleNames: readonly string[];
  readonly client: KvorumClient;
}

/** One user, with their roles. */
export function UserRow(props: UserRowProps): VNode {
  const { user: { name, roles }, roleNames, client, isBusy, onChange } = props;
  const [isChanging, setChanging] = useState(false);
  const [isAsking, setAsking] = useState(false);
  const isRoot = name === ROOT;
  const users = new Users(client);
  const others = roleNames.filter((role) => !roles.includes(role));
  const [choice, setChoice] = useState("");
  const chosen = others.includes(choice) ? choice : "";
  const grant = () =>
    onChange(() => users.grant(name, chosen)).then((isDone) => isDone && setChoice(""));
  const setPassword = submitHandler((field) => {
    onChange(() => users.setPassword(name, field("password")))
      .then((isDone) => setChanging(!isDone));
  });
  return (
    <li>
      <strong>{escapeMisleading(name)}</strong>
      <span class="chips">
        {roles.map((role) => (
          <Chip
            key={role}
            removal={role === ROOT && isRoot ? undefined : `Revoke role ${role} from ${name}`}
            disabled={isBusy}
            onRemove={() => onChange(() => users.revoke(name, role))}
          >
            {escapeMisleading(role)}
          </Chip>
        ))}
        {others.length > 0 && (
          <>
            <select
              aria-label={`Grant ${name} a role`}
              value={chosen}
              onChange={({ currentTarget }) => setChoice(currentTarget.value)}
            >
              <option value="">Grant a role</option>
              {others.map((role) => (
                <option key={role} value={role}>{escapeMisleading(role)}</option>
              ))}
            </select>
            {chosen !== "" && (
              <button
                type="button"
                aria-label={`Grant role ${chosen} to ${name}`}
                disabled={isBusy}
                onClick={() => chosen === ROOT ? setAsking(true) : grant()}
              >
                Grant
              </button>
            )}
          </>
        )}
      </span>
      <span class="actions">
        <button
          type="button"
          aria-expanded={isChanging}
          onClick={() => setChanging(!isChanging)}
        >
          Change password
        </button>
        {!isRoot && (
          <ConfirmButton
            question={`Delete ${name}?`}
            disabled={isBusy}
            onClick={() => onChange(() => users.remove(name))}
          >
            Delete
          </ConfirmButton>
        )}
      </span>
      {isAsking && (
        <Question
          text={`Grant root to ${
            escapeMisleading(name)
          }? It gives full access to all keys and users.`}
          action="grant"
          onConfirm={grant}
          onClose={() => setAsking(false)}
        />
      )}
      {isChanging && (
        <form class="new" onSubmit={setPassword}>
          <input hidden readOnly autocomplete="username" value={name} />
          <NewPassword label={`New password for ${name}`} />
          <button type="submit" class="primary" disabled={isBusy}>Set password</button>
        </form>
      )}
    </li>
  );
}
