/** Prints one line to standard output. */
export function say(line: string): void {
  print(`${line}\n`);
}

/** Writes text to standard output, without a line end. */
export function print(text: string): void {
  const bytes = new TextEncoder().encode(text);
  for (let at = 0; at < bytes.length;) at += Deno.stdout.writeSync(bytes.subarray(at));
}
