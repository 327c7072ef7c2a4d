/**
 * Encryption in the age format. Import this file dynamically, because its ciphers load slowly.
 *
 * Safety: the package's errors for an invalid key quote that key, so they are never passed on.
 */
import { Decrypter, Encrypter } from "age-encryption";
import { CommandError, reasonOf } from "../../../base/command_error.ts";

/** The start of the package's error for a file that is encrypted for other keys. */
const WRONG_KEY = "no identity matched";

/** A file of private keys, as `age-keygen` writes it. */
export interface IdentityFile {
  readonly path: string;
  readonly text: string;
}

/** Transforms a file's content. */
export type Cipher = (content: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;

/**
 * Encrypts so that the private key of any recipient decrypts.
 * @throws {CommandError} if a recipient is not a public key
 */
export function encryptionFor(recipients: readonly string[], flag: string): Cipher {
  const encrypter = new Encrypter();
  try {
    for (const recipient of recipients) encrypter.addRecipient(recipient);
  } catch {
    throw new CommandError(
      `--${flag} must be a public key that starts with "age1", as age-keygen -y FILE prints it. ` +
        'Kvorum runs no age plugins, so it cannot use a key such as "age1yubikey1..."',
    );
  }
  return async function* (content) {
    yield* await encrypter.encrypt(streamOf(content));
  };
}

/**
 * Decrypts with any private key of these files.
 * @throws {CommandError} if a file has none, or a line that is neither a key nor a comment
 */
export function decryptionWith(files: readonly IdentityFile[]): Cipher {
  const decrypter = new Decrypter();
  for (const file of files) addIdentities(decrypter, file);
  return async function* (content) {
    let hasReadFailed = false;
    async function* stored(): AsyncGenerator<Uint8Array> {
      try {
        yield* content;
      } catch (error) {
        hasReadFailed = true;
        throw error;
      }
    }
    try {
      yield* await decrypter.decrypt(streamOf(stored()));
    } catch (cause) {
      const reason = reasonOf(cause);
      if (hasReadFailed || reason.startsWith(WRONG_KEY)) throw cause;
      const message =
        `the encrypted file is truncated or corrupted (${reason}): use another backup`;
      throw new Error(message, { cause });
    }
  };
}

function addIdentities(decrypter: Decrypter, { path, text }: IdentityFile): void {
  const keys = text.split("\n").map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  const invalid = new CommandError(
    `The identity file ${path} must hold private keys that start with "AGE-SECRET-KEY-", as ` +
      'age-keygen writes them. Kvorum runs no age plugins: for an "AGE-PLUGIN-" key, decrypt the ' +
      "backup with age --decrypt first",
  );
  if (keys.length === 0) throw invalid;
  try {
    for (const key of keys) decrypter.addIdentity(key);
  } catch {
    throw invalid;
  }
}

/** Not every supported runtime has `ReadableStream.from`. */
function streamOf(content: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const iterator = content[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await iterator.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
    cancel: async () => void await iterator.return?.(),
  }, { highWaterMark: 0 });
}
