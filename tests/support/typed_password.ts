import { ownDenoCache } from "./own_deno_cache.ts";

/** Runs a shell line on a terminal, types the password at its prompt, and returns the screen. */
export async function withTypedPassword(line: string, password: string): Promise<string> {
  const child = new Deno.Command("script", {
    args: ["-qec", line, "/dev/null"],
    env: ownDenoCache(),
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const keyboard = child.stdin.getWriter();
  let screen = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    screen += text;
    if (screen.endsWith("Password: ")) {
      await keyboard.write(new TextEncoder().encode(`${password}\r`));
    }
  }
  await keyboard.close();
  await child.status;
  return screen.replaceAll("\r", "");
}
