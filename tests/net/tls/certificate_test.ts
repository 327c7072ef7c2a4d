/** The certificates that Kvorum issues, as OpenSSL verifies them. */
import { assertEquals } from "@std/assert";
import { issueCertificate, readIssuer } from "../../../src/net/tls/certificate.ts";
import { Authority, validity } from "../../support/certificate_authority.ts";
import { lacks } from "../../support/programs.ts";
import { tempDirectory } from "../../support/temp_directory.ts";
import { CA, issue } from "../x509/openssl.ts";

const ignore = lacks("openssl");

/** Issues a member's certificate from a CA's files, and returns the errors of `openssl verify`. */
async function errorsOf(ca: { cert: string; key: string }, ...flags: string[]): Promise<string> {
  const request = { commonName: "kvorum", hosts: ["localhost"], ...validity(-1, 1) };
  const { cert } = await issueCertificate(request, await readIssuer(ca.cert, ca.key));
  const cwd = tempDirectory();
  Deno.writeTextFileSync(`${cwd}/ca.pem`, ca.cert);
  Deno.writeTextFileSync(`${cwd}/cert.pem`, cert);
  const args = ["verify", ...flags, "-CAfile", "ca.pem", "cert.pem"];
  const { stderr } = await new Deno.Command("openssl", { args, cwd }).output();
  return new TextDecoder().decode(stderr);
}

Deno.test("issueCertificate() passes strict verification, as in Python", { ignore }, async () => {
  const { certificate } = await Authority.create("kvorum CA");
  assertEquals(await errorsOf(certificate, "-x509_strict"), "");
});

Deno.test("issueCertificate() uses any key identifier of its CA, or none", { ignore }, async () => {
  for (const identifier of ["hash", "none"]) {
    const extensions = `${CA}\nsubjectKeyIdentifier=${identifier}\nauthorityKeyIdentifier=none`;
    assertEquals(await errorsOf(issue(`ca-${identifier}`, { extensions })), "");
  }
});
