// deno-lint-ignore-file explicit-module-boundary-types
// @ts-nocheck -- the types of the Workers runtime are not installed
/**
 * Runs the adapter suite inside a Durable Object, on its storage. The adapter is not a public
 * export.
 */
import { DurableObject } from "cloudflare:workers";
import { sharedDatabaseSuite } from "@kvorum/kvorum/serverless/conformance";
import { SqlDatabase } from "../../../../src/backend/serverless/adapters/sql_database.ts";
import { storageDriver } from "../../../../src/integrations/cloudflare/store/storage_driver.ts";

export class Suite extends DurableObject {
  #tests = new Map();

  constructor(state, env) {
    super(state, env);
    const connect = (name) => new SqlDatabase(storageDriver(state.storage), name);
    const register = (title, run) => this.#tests.set(title, run);
    sharedDatabaseSuite("adapter", connect, register, { notifies: false });
  }

  titles() {
    return [...this.#tests.keys()];
  }

  run(title) {
    return this.#tests.get(title)().then(() => "passed", (error) => error.stack);
  }
}

export default {
  async fetch(request, env) {
    const action = request.url.split("/").at(-1);
    return Response.json(await env.Suite.getByName("suite")[action](await request.text()));
  },
};
