/**
 * The Users page: `AuthSwitch` enables authentication, `UserRow` and `RoleCard` edit users and
 * roles, and `OwnRights` shows a non-root user their permissions.
 */
import type { VNode } from "preact";
import { type KvorumClient, type Permission, Roles, Users } from "../../client/mod.ts";
import type { PageProps } from "../page_props.ts";
import { useEditableQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { AuthSwitch } from "./auth_switch.tsx";
import { NewPassword } from "./new_password.tsx";
import { RoleCard } from "./role_card.tsx";
import { UserRow } from "./user_row.tsx";
import { prepareReset, submitHandler } from "../ui/forms.ts";

/** All users and roles. */
interface Table {
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[];
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[];
}

async function readTable(client: KvorumClient): Promise<Table> {
  const [users, roles] = [new Users(client), new Roles(client)];
  const [userNames, roleNames] = await Promise.all([users.list(), roles.list()]);
  return {
    users: await Promise.all(
      userNames.map(async (name) => ({ name, roles: await users.roles(name) })),
    ),
    roles: await Promise.all(
      // The root role has full access regardless of its permissions.
      roleNames.filter((name) => name !== "root")
        .map(async (name) => ({ name, permissions: await roles.permissions(name) })),
    ),
  };
}

/** The page on which root manages authentication, users and roles. */
export function UsersPage(
  { client, session, principal }: PageProps,
): VNode {
  const { data: table, problem, changes } = useEditableQuery(() => readTable(client), [client]);
  const add = (task: (name: string, password: string) => Promise<void>) =>
    submitHandler((field, form) => {
      const reset = prepareReset(form);
      changes.onChange(() => task(field("name"), field("password")))
        .then((isDone) => isDone && reset());
    });
  if (table === null) return <p class="opening" role="status">{problem || "Loading…"}</p>;
  const { users, roles } = table;
  const roleNames = ["root", ...roles.map(({ name }) => name)];
  return (
    <main class="users">
      <Problem text={problem} />
      <AuthSwitch
        client={client}
        session={session}
        isOn={principal.user !== ""}
        hasRoot={users.some(({ name }) => name === "root")}
        {...changes}
      />
      <section aria-labelledby="users-title">
        <h2 id="users-title">Users</h2>
        <ul class="rows">
          {users.map((user) => (
            <UserRow
              key={user.name}
              user={user}
              roleNames={roleNames}
              client={client}
              {...changes}
            />
          ))}
        </ul>
        {users.length === 0 && <p class="hint">No users.</p>}
        <form class="new" onSubmit={add((name, password) => new Users(client).add(name, password))}>
          <label>
            New user
            <input name="name" autocomplete="off" autocapitalize="none" required />
          </label>
          <NewPassword label="Password" />
          <button type="submit" disabled={changes.isBusy}>Add user</button>
        </form>
      </section>
      <section aria-labelledby="roles-title">
        <h2 id="roles-title">Roles</h2>
        <p class="hint">
          A role grants access to key ranges. The <strong>root</strong>{" "}
          role grants full access. In a key, write a byte as <code>\xff</code> and a backslash as
          {" "}
          <code>\\</code>.
        </p>
        <ul class="cards">
          {roles.map((role) => (
            <RoleCard
              key={role.name}
              role={role}
              client={client}
              {...changes}
            />
          ))}
        </ul>
        <form class="new" onSubmit={add((name) => new Roles(client).add(name))}>
          <label>
            New role
            <input name="name" autocomplete="off" autocapitalize="none" required />
          </label>
          <button type="submit" disabled={changes.isBusy}>Add role</button>
        </form>
      </section>
    </main>
  );
}
