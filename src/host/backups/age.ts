/**
 * Encryption in the age format. Import this file dynamically, because its ciphers load slowly.
 *
 * Safety: the package's errors for an invalid key quote that key, so they are never passed on.
 */
import { Decrypter, Encrypter } from "age-encryption";
import { CommandError, reasonOf } from "../../base/command_error.ts";
import { decodeUtf8 } from "../../base/utf8.ts";
import { peek } from "../../platform/peek.ts";

/** The start of the package's error for a file that is encrypted for other keys. */
const WRONG_KEY = "no identity matched";

/** The package holds a whole header in memory. This is enough for 500 post-quantum recipients. */
const HEADER_BYTES_MAX = 1_048_576;
/** The version line, and later the MAC that ends the header. */
const HEADER = /^age-encryption\.org\/v1\n[^]*?\n--- \S{43}\n/;

/** Private keys, as `age-keygen` writes them. */
export interface IdentityFile {
  /** Their source, as the subject of an error's sentence. */
  readonly subject: string;
  readonly text: string;
}

/** Transforms a file's content. */
export type Cipher = (content: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;

/**
 * Encrypts so that the private key of any recipient decrypts.
 * @param subject Their source, as the subject of an error's sentence.
 * @throws {CommandError} if a recipient is not a public key
 */
export function encryptionFor(recipients: readonly string[], subject: string): Cipher {
  const encrypter = new Encrypter();
  try {
    for (const recipient of recipients) encrypter.addRecipient(recipient);
  } catch {
    throw new CommandError(
      `${subject} must be a public key that starts with "age1", as age-keygen -y FILE prints it. ` +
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
    async function* stored(): AsyncGenerator<Uint8Array, void> {
      try {
        yield* content;
      } catch (error) {
        hasReadFailed = true;
        throw error;
      }
    }
    const input = stored();
    try {
      const { start, chunks } = await peek(input, HEADER_BYTES_MAX);
      if (!HEADER.test(decodeUtf8(start.subarray(0, HEADER_BYTES_MAX)))) {
        throw new Error("its first MiB has no complete header of age v1");
      }
      yield* await decrypter.decrypt(streamOf(chunks));
    } catch (cause) {
      const reason = reasonOf(cause);
      if (hasReadFailed || reason.startsWith(WRONG_KEY)) throw cause;
      const message =
        `the encrypted file is truncated or corrupted (${reason}): use another backup`;
      throw new Error(message, { cause });
    } finally {
      await input.return();
    }
  };
}

function addIdentities(decrypter: Decrypter, { subject, text }: IdentityFile): void {
  const keys = text.split("\n").map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  const invalid = new CommandError(
    `${subject} must hold private keys that start with "AGE-SECRET-KEY-", as ` +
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
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await iterator.next();
        if (done === true) controller.close();
        else controller.enqueue(value);
      },
      cancel: async () => void await iterator.return?.(),
    },
    { highWaterMark: 0 },
  );
}
