import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { authDisable, authEnable, type KvorumClient, Users } from "../../client/mod.ts";
import { ConfirmButton } from "../ui/confirm_button.tsx";
import { submitHandler } from "../ui/forms.ts";
import type { ChangeProps } from "../ui/hooks.ts";
import type { DashboardSession } from "../session/session.ts";
import { Question } from "../ui/question.tsx";
import { NewPassword } from "./new_password.tsx";

const ENABLE_QUESTION = "Refuse every client that does not sign in?";

interface AuthSwitchProps extends ChangeProps {
  readonly client: KvorumClient;
  readonly session: DashboardSession;
  readonly isOn: boolean;
  /** Whether the user `root` exists. */
  readonly hasRoot: boolean;
}

/** Enables or disables authentication. */
export function AuthSwitch(
  { client, session, isOn, hasRoot, isBusy, onChange }: AuthSwitchProps,
): VNode {
  /** Root's new password, while the page asks for a confirmation. */
  const [pending, setPending] = useState<string | null>(null);
  const turnOff = () =>
    onChange(async () => {
      await authDisable(client);
      await session.refresh();
    });
  /** @param password Root's password, if that user has to be created. */
  const turnOn = (password?: string) =>
    onChange(async () => {
      const users = new Users(client);
      if (password !== undefined) await users.add("root", password);
      await users.grant("root", "root");
      await authEnable(client);
      if (password === undefined) await session.refresh();
      else await session.signIn("root", password);
    });
  if (isOn) {
    return (
      <section class="auth-switch" aria-labelledby="auth-title">
        <h2 id="auth-title">Authentication is enabled</h2>
        <p>Clients can access only the keys that their roles permit.</p>
        <div class="actions">
          <ConfirmButton
            question="Give every client full access?"
            disabled={isBusy}
            onClick={turnOff}
          >
            Disable authentication
          </ConfirmButton>
        </div>
      </section>
    );
  }
  return (
    <section class="auth-switch" aria-labelledby="auth-title">
      <h2 id="auth-title">Authentication is disabled</h2>
      <p>
        Any client that can reach this cluster can read and write every key. Before you enable
        authentication, give each application a user, a password and a role.
      </p>
      {hasRoot
        ? (
          <div class="actions">
            <ConfirmButton
              question={ENABLE_QUESTION}
              disabled={isBusy}
              onClick={() => turnOn()}
            >
              Enable authentication
            </ConfirmButton>
          </div>
        )
        : (
          <form onSubmit={submitHandler((field) => setPending(field("password")))}>
            <input hidden readOnly autocomplete="username" value="root" />
            <NewPassword label="Password for root" />
            <button type="submit" class="primary" disabled={isBusy}>
              Enable authentication
            </button>
          </form>
        )}
      {pending !== null && (
        <Question
          text={ENABLE_QUESTION}
          action="enable authentication"
          onConfirm={() => turnOn(pending)}
          onClose={() => setPending(null)}
        />
      )}
    </section>
  );
}
