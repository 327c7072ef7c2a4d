import { isatty } from "node:tty";
import { decodeUtf8, encodeUtf8 } from "../../../base/utf8.ts";
import { CommandError } from "../../../base/command_error.ts";
import {
  openRawKeyboard,
  type RawKeyboard,
  readByteSync,
  STDERR,
  STDIN,
  writeAllSync,
} from "../../runtime/stdio.ts";

const CTRL_C = 3;
const CTRL_D = 4;
const CTRL_U = 21;
const BACKSPACES = [8, 127];
const LINE_FEED = 10;
const LINE_ENDS = [LINE_FEED, 13];
/** The longest password that is read. */
const BYTES_MAX = 4_096;
const TOO_LONG = `The password is too long: the limit is ${BYTES_MAX} bytes`;

/**
 * Prompts for a password without echoing it. It uses the controlling terminal if standard input is
 * redirected.
 *
 * @throws {CommandError} if there is no terminal, or the user cancels
 */
export function promptPassword(prompt: string): string {
  // Echo goes off first, so that a fast reply is not shown.
  const keyboard = openKeyboard();
  try {
    writeAllSync(STDERR, encodeUtf8(prompt));
    return readSecret(() => keyboard.readByte() ?? CTRL_D);
  } finally {
    keyboard[Symbol.dispose]();
    writeAllSync(STDERR, encodeUtf8("\n"));
  }
}

function openKeyboard(): RawKeyboard {
  try {
    return openRawKeyboard();
  } catch (cause) {
    const message = "Cannot prompt for a password without a terminal: set KVORUM_PASSWORD for " +
      "--user, or pipe the password to a command that does not read standard input";
    throw new CommandError(message, { cause });
  }
}

/**
 * The next line of a piped or redirected standard input; null if that is a terminal or has ended.
 * It is read byte by byte, so that the lines after it stay unread.
 */
export function readPipedLine(): string | null {
  if (isatty(STDIN)) return null;
  const bytes: number[] = [];
  while (bytes.at(-1) !== LINE_FEED) {
    const byte = readByteSync(STDIN);
    if (byte === null) break;
    if (bytes.push(byte) > BYTES_MAX) throw new CommandError(TOO_LONG);
  }
  return bytes.length === 0
    ? null
    : decodeUtf8(Uint8Array.from(bytes)).replace(/^\uFEFF|\r?\n$/g, "");
}

/**
 * Reads a line from a raw terminal, handling backspace and Ctrl-U.
 * @throws {CommandError} if
 * cancelled
 */
export function readSecret(nextByte: () => number): string {
  const bytes: number[] = [];
  for (;;) {
    const byte = nextByte();
    if (LINE_ENDS.includes(byte)) return decodeUtf8(Uint8Array.from(bytes));
    if (byte === CTRL_C || byte === CTRL_D) throw new CommandError("No password was given");
    if (byte === CTRL_U) bytes.length = 0;
    else if (!BACKSPACES.includes(byte)) bytes.push(byte);
    else while (isContinuation(bytes.pop())); // Removes all bytes of the last character.
    if (bytes.length > BYTES_MAX) throw new CommandError(TOO_LONG);
  }
}

function isContinuation(byte: number | undefined): boolean {
  return byte !== undefined && (byte & 0xc0) === 0x80;
}
