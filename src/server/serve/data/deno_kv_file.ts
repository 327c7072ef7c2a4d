import {
  DenoKvDatabase,
  type KvHandle,
} from "../../../backend/serverless/adapters/deno_kv_database.ts";
import { inodeOf } from "../../../backend/serverless/adapters/sqlite/files.ts";
import type { Append, Appended, LogTail } from "../../../backend/serverless/database.ts";
import { StoreDataError } from "../../../backend/serverless/errors.ts";

/**
 * A local Deno KV database whose path is known.
 *
 * Safety: Deno keeps using a file that was deleted or replaced, so its writes would be lost.
 */
export class DenoKvFile extends DenoKvDatabase {
  readonly #path: string;
  readonly #inode: bigint;

  constructor(kv: KvHandle, name: string, path: string) {
    super(kv, name);
    this.#path = path;
    this.#inode = inodeOf(path);
  }

  override async read(from: number): Promise<LogTail> {
    return this.#unlessReplaced(await super.read(from));
  }

  override async append(append: Append): Promise<Appended | null> {
    return this.#unlessReplaced(await super.append(append));
  }

  #unlessReplaced<T>(result: T): T {
    if (inodeOf(this.#path) === this.#inode) return result;
    throw new StoreDataError(
      "The Deno KV file was deleted or replaced while the store was open. Open the store again",
    );
  }
}
