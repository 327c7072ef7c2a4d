/**
 * The Databases page: a `DatabaseCard` for each hosted Deno KV database, and an `EntryList` to
 * browse one.
 */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import {
  databaseCreate,
  databaseList,
  databaseUrl,
  type KvorumClient,
  type NewDatabaseToken,
} from "../../client/mod.ts";
import { storeUrl } from "../session/store_address.ts";
import { prepareReset, submitHandler } from "../ui/forms.ts";
import { useEditableQuery } from "../ui/hooks.ts";
import { Problem } from "../ui/problem.tsx";
import { DatabaseCard } from "./database_card.tsx";

/** The page of the hosted Deno KV databases. */
export function DatabasesPage({ client }: { readonly client: KvorumClient }): VNode {
  const list = () => databaseList(client);
  const { data: databases, problem, refresh, changes } = useEditableQuery(list, [client]);
  /** Tokens created on this page, by database. The server never returns them again. */
  const [tokens, setTokens] = useState<ReadonlyMap<string, NewDatabaseToken | null>>(new Map());
  const show = (name: string, token: NewDatabaseToken | null) =>
    setTokens((shown) => new Map(shown).set(name, token));
  const create = submitHandler((field, form) => {
    const name = field("name");
    const reset = prepareReset(form);
    changes.onChange(async () => show(name, await databaseCreate(client, name)))
      .then((isDone) => isDone && reset());
  });
  if (databases === null) return <p class="opening" role="status">{problem || "Loading…"}</p>;
  return (
    <main class="databases">
      <Problem text={problem} />
      <section aria-labelledby="databases-title">
        <h2 id="databases-title">Deno KV databases</h2>
        <p class="hint">
          Open one with{" "}
          <code>Deno.openKv("{databaseUrl(storeUrl(), "shop")}")</code>, and set its token in{" "}
          <code>DENO_KV_ACCESS_TOKEN</code>.
        </p>
        <form class="new" onSubmit={create}>
          <label>
            New database
            <input
              name="name"
              autocomplete="off"
              autocapitalize="none"
              pattern="[\w.\-]{1,64}"
              title="Letters, digits, “-”, “_” and “.”"
              required
            />
          </label>
          <button type="submit" disabled={changes.isBusy}>Create</button>
        </form>
      </section>
      {databases.map((database) => (
        <DatabaseCard
          key={database.name}
          database={database}
          token={tokens.get(database.name) ?? null}
          client={client}
          {...changes}
          onToken={(token) => show(database.name, token)}
          onRead={refresh}
        />
      ))}
    </main>
  );
}
