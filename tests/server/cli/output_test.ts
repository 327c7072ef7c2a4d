import { assertStringIncludes } from "@std/assert";
import { KvorumError } from "../../../src/client/errors.ts";
import { explain } from "../../../src/server/cli/io/output.ts";

Deno.test("explain() advises --cacert for an untrusted certificate, in any runtime's words", () => {
  for (const said of ["SELF_SIGNED_CERT_IN_CHAIN", "invalid peer certificate: CaUsedAsEndEntity"]) {
    const message = `https://localhost:2379 has an untrusted certificate: ${said}`;
    assertStringIncludes(explain(new KvorumError("DEADLINE_EXCEEDED", message)), "set --cacert");
  }
});
