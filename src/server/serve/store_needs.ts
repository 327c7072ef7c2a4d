/** What the driver of a database or bucket needs in Deno's sandbox. */
import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import type { BackendTarget } from "../flags/backend_target.ts";
import { type Needs, readWrite } from "../flags/serve_flag.ts";

/** The variables of a process. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** The needs of a driver. */
export interface StoreNeeds extends Pick<Needs, "read" | "write"> {
  /** Whether it connects to other hosts, which it verifies with the runtime's root certificates. */
  readonly isRemote?: boolean;
  readonly variables?: readonly string[];
  readonly runsProgram?: boolean;
}

/** The needs of the driver that opens `store`. */
export async function storeNeeds(
  store: BackendTarget,
  environment: Variables,
): Promise<StoreNeeds> {
  const { kind, location } = store;
  switch (kind) {
    case "remote":
      return { isRemote: true, variables: ["DENO_KV_*"] };
    case "file":
      return readWrite(location);
    case "sqlite": {
      const { targetOf } = await import("../../backend/serverless/adapters/sqlite/files.ts");
      const suffixes = ["", "-journal", "-lock", "-flock", "-probe", "-reserve"];
      const paths = [...new Set([location, targetOf(location)])];
      return readWrite(...paths.flatMap((path) => suffixes.map((suffix) => path + suffix)));
    }
    case "bucket":
      return await bucketNeeds(environment);
    case "postgres":
      return await postgresNeeds(location, environment);
  }
}

/**
 * Without exported keys, AWS's providers need their files, and a shell if a profile names a
 * program.
 */
async function bucketNeeds(environment: Variables): Promise<StoreNeeds> {
  const read = Object.keys(environment).filter((name) => /^AWS_(\w+_FILE|CA_BUNDLE)$/.test(name))
    .map((name) => environment[name]?.trim() ?? "");
  if (environment.AWS_ACCESS_KEY_ID?.trim() && environment.AWS_SECRET_ACCESS_KEY?.trim()) {
    return { isRemote: true, read, variables: ["AWS_*"] };
  }
  const home = `${environment.HOME || environment.USERPROFILE || homedir()}/.aws`;
  const paths = [
    environment.AWS_CONFIG_FILE || `${home}/config`,
    environment.AWS_SHARED_CREDENTIALS_FILE || `${home}/credentials`,
  ];
  const profiles = (await Promise.all(paths.map(readProfiles))).join("\n");
  const files = [...profiles.matchAll(/^\s*(?:web_identity_token_file|ca_bundle)\s*=\s*(.*\S)/gm)];
  const caches = [`${home}/sso/cache`, `${home}/login/cache`];
  return {
    isRemote: true,
    read: [...read, home, ...caches, ...files.map(([, path]) => path)],
    write: caches,
    variables: ["*"],
    runsProgram: /^\s*credential_process\s*=/m.test(profiles),
  };
}

/** Like AWS's providers, takes a file that is missing or unreadable for an empty one. */
function readProfiles(path: string): Promise<string> {
  return readFile(path, "utf8").catch((error) => {
    if (!/^E(NOENT|ACCES|PERM|ISDIR|NOTDIR)$/.test(error.code)) throw error;
    return "";
  });
}

async function postgresNeeds(url: string, environment: Variables): Promise<StoreNeeds> {
  const { isSocketDirectory, parseConnectionString } = await import(
    "../../backend/serverless/adapters/postgres/connection_string.ts"
  );
  const read = [environment.PGPASSFILE ?? `${environment.HOME ?? "."}/.pgpass`];
  const needs = { isRemote: true, read, variables: ["PG*", "HOME", "APPDATA", "USER", "NODE_*"] };
  try {
    const { values, defaultsDirectory, addresses } = parseConnectionString(url, environment);
    const files = [values.sslrootcert, values.sslcert, values.sslkey, defaultsDirectory]
      .flatMap((path) => path && path !== "system" ? [path] : []);
    const sockets = addresses.map(({ host }) => host).filter(isSocketDirectory);
    return { ...needs, read: [...read, ...files, ...sockets], write: sockets };
  } catch {
    // The server reports an invalid URL itself.
    return needs;
  }
}
