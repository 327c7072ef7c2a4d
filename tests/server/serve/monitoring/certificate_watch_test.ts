import { assertEquals } from "@std/assert";
import { CertificateWatch } from "../../../../src/server/serve/monitoring/certificate_watch.ts";
import { issueCertificate } from "../../../../src/net/tls/certificate.ts";
import { Authority, writeFiles } from "../../../support/certificate_authority.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

const issue = (fromYear: number, toYear: number) =>
  issueCertificate({
    commonName: "test",
    hosts: ["localhost"],
    notBefore: new Date(Date.UTC(fromYear)),
    notAfter: new Date(Date.UTC(toYear)),
  });

function yearsOf({ certificates }: CertificateWatch) {
  const year = (ms) => new Date(ms).getUTCFullYear();
  return certificates.map(({ flag, fromMs, toMs }) => `${flag} ${year(fromMs)}-${year(toMs)}`)
    .sort();
}

Deno.test("CertificateWatch follows a chain's first expiry, a bundle's last, and whole renewals", async () => {
  const [short, long] = [await issue(2020, 2030), await issue(2025, 2040)];
  const files = await writeFiles(
    tempDirectory(),
    { ...long, cert: long.cert + short.cert },
    await Authority.create("ca"),
  );
  Deno.writeTextFileSync(files.trustedCaFile, long.cert + short.cert);
  // Two flags name each file.
  const watch = new CertificateWatch([{ ...files, prefix: "" }, files]);
  const before = ["cert-file 2020-2030", "trusted-ca-file 2020-2040"];
  assertEquals([yearsOf(watch), watch.unloadable], [before, []]);

  const renewed = await issue(2026, 2045);
  Deno.writeTextFileSync(files.certFile, renewed.cert);
  watch.refresh();
  assertEquals([yearsOf(watch), watch.unloadable], [before, ["cert-file", "peer-cert-file"]]);
  Deno.writeTextFileSync(files.keyFile, renewed.key);
  watch.refresh();
  assertEquals([yearsOf(watch), watch.unloadable], [["cert-file 2026-2045", before[1]], []]);
});
