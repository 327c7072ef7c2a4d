import type { VNode } from "preact";
import { reportsHostCondition } from "../../proto/conditions.ts";
import { submitHandler } from "../ui/forms.ts";
import { useAttempt, useFocus } from "../ui/hooks.ts";
import { OutageNotice } from "../live/health_panel.tsx";
import { Problem } from "../ui/problem.tsx";
import type { DashboardSession } from "./session.ts";
import { storeName } from "./store_address.ts";

interface SignInProps {
  readonly session: DashboardSession;
  /** Why the user has to sign in again, or an empty string. */
  readonly reason: string;
}

/** The sign-in form. */
export function SignIn({ session, reason }: SignInProps): VNode {
  const { isBusy, problem, attempt } = useAttempt();
  const first = useFocus<HTMLInputElement>();
  const signIn = submitHandler((field) => {
    attempt(() => session.signIn(field("user"), field("password")));
  });
  const isWrong = reportsHostCondition(problem, "wrong password");
  const message = isWrong ? "Incorrect user name or password." : problem || reason;
  return (
    <main class="sign-in">
      <OutageNotice />
      <section aria-labelledby="sign-in-title">
        <h2 id="sign-in-title">Sign in to Kvorum</h2>
        <p class="hint">The store at {storeName()} requires authentication.</p>
        <form onSubmit={signIn}>
          <label>
            User
            <input ref={first} name="user" autocomplete="username" autocapitalize="none" required />
          </label>
          <label>
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
          <button type="submit" class="primary" disabled={isBusy}>
            {isBusy ? "Signing in…" : "Sign in"}
          </button>
        </form>
        <Problem text={message} />
      </section>
    </main>
  );
}
