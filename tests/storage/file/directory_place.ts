import fs from "node:fs";
import { tmpdir } from "node:os";
import { DiskFileSystem } from "../../../src/storage/file/disk_file_system.ts";
import { FileMedium } from "../../../src/storage/file_log/file_medium.ts";
import type { FileSystem } from "../../../src/storage/file_log/file_system.ts";
import { FrameLogStore } from "../../../src/storage/frame_log/frame_log_store.ts";
import type { StorePlace } from "../../../src/storage/conformance/log_store_suite.ts";

export const SEGMENT_BYTES = 64 * 1024;

/** A temporary directory for a file log. It uses `node:fs`, so that it works in every runtime. */
export class DirectoryPlace implements StorePlace {
  readonly #parent = fs.mkdtempSync(`${tmpdir()}/kvorum-`);
  readonly directory: string = `${this.#parent}/data`;
  #mounted: Array<() => Promise<void>> = [];
  #isFailing = false;

  store(): FrameLogStore {
    const disk = new DiskFileSystem(this.directory);
    const opened: Array<() => void> = [];
    let isKilled = false;
    const open: FileSystem["open"] = async (name) => {
      const file = await disk.open(name);
      let isOpen = true;
      const close = (): void => {
        if (isOpen) file.close();
        isOpen = false;
      };
      opened.push(close);
      return {
        write: (bytes, offset) => file.write(bytes, offset),
        sync: () => this.#isFailing ? Promise.reject(new Error("EIO")) : file.sync(),
        close,
      };
    };
    this.#mounted.push(async () => {
      isKilled = true;
      for (const close of opened) close();
      await disk.close();
    });
    const bound = new Proxy<FileSystem>(disk, {
      get: (target, key) => {
        if (key === "open") return open;
        if (key === "close" && isKilled) return () => Promise.resolve();
        const value = Reflect.get(target, key, target);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
    return new FrameLogStore(new FileMedium(bound, SEGMENT_BYTES));
  }

  async kill(): Promise<void> {
    for (const end of this.#mounted) await end();
    this.#mounted = [];
  }

  failWrites(): void {
    this.#isFailing = true;
  }

  async remove(): Promise<void> {
    await this.kill();
    fs.rmSync(this.#parent, { recursive: true });
  }
}
