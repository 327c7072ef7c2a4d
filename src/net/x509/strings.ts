/**
 * Decodes ASN.1 strings by their type, as Go's crypto/x509 and therefore etcd do.
 *
 * Safety: a common name is a user name. A lenient decoder, which drops a byte order mark or
 * replaces invalid bytes, would give two different certificates the same user.
 */
import { latin1 } from "../../base/bytes.ts";
import { type DerValue, Tag } from "../../base/der.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Go also allows `*` and `&`, which certificates in use contain. */
const PRINTABLE = /^[a-zA-Z0-9 '()+,\-./:=?*&]*$/;
/** UCS-2 has no surrogates; the others are noncharacters. */
const NOT_UCS2 = /[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/;

/** @throws {RangeError} if the type is no string type, or the content is invalid for it */
export function decodeString({ tag, content }: Pick<DerValue, "tag" | "content">): string {
  switch (tag) {
    case Tag.Utf8String:
      return decodeUtf8String(content);
    case Tag.PrintableString:
      return checked(latin1(content), PRINTABLE, "PrintableString");
    case Tag.NumericString:
      return checked(latin1(content), /^[0-9 ]*$/, "NumericString");
    case Tag.Ia5String:
      return decodeAscii(content);
    case Tag.T61String:
      return latin1(content);
    case Tag.BmpString:
      return decodeBmpString(content);
    default:
      throw new RangeError(`unsupported string type ${tag}`);
  }
}

/**
 * Decodes an IA5String, the type of DNS names, e-mail addresses and URIs.
 * @throws {RangeError}
 */
export function decodeAscii(content: Uint8Array): string {
  if (content.some((byte) => byte > 0x7f)) throw new RangeError("invalid IA5String");
  return latin1(content);
}

function decodeUtf8String(content: Uint8Array): string {
  try {
    return UTF8.decode(content);
  } catch (cause) {
    throw new RangeError("invalid UTF8String", { cause });
  }
}

function decodeBmpString(content: Uint8Array): string {
  let text = "";
  for (let at = 0; at < content.length; at += 2) {
    text += String.fromCharCode(content[at] << 8 | content[at + 1]);
  }
  if (content.length % 2 !== 0 || NOT_UCS2.test(text)) throw new RangeError("invalid BMPString");
  return text.endsWith("\0") ? text.slice(0, -1) : text;
}

function checked(text: string, pattern: RegExp, type: string): string {
  if (!pattern.test(text)) throw new RangeError(`invalid ${type}`);
  return text;
}
