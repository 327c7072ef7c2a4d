const made: string[] = [];

Deno.test.afterEach(() => {
  for (const directory of made.splice(0)) Deno.removeSync(directory, { recursive: true });
});

/** Creates a directory that is deleted when the current test ends. */
export function tempDirectory(): string {
  const directory = Deno.makeTempDirSync({ prefix: "kvorum-" });
  made.push(directory);
  return directory;
}

/** Temp directory options that select a RAM-backed filesystem, if there is one. */
export function memoryDir(): { dir?: string } {
  try {
    return Deno.statSync("/dev/shm").isDirectory ? { dir: "/dev/shm" } : {};
  } catch {
    return {};
  }
}
