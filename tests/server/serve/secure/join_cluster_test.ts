import { assertEquals, assertRejects } from "@std/assert";
import { CommandError } from "../../../../src/base/command_error.ts";
import { AUTHORITY_PATH, NOT_INVITED } from "../../../../src/server/serve/secure/admit_invited.ts";
import { writeInvitation } from "../../../../src/server/serve/secure/invitation.ts";
import { joinCluster } from "../../../../src/server/serve/secure/join_cluster.ts";
import { SecureFolder } from "../../../../src/server/serve/secure/secure_folder.ts";
import { Authority } from "../../../support/certificate_authority.ts";
import { tempDirectory } from "../../../support/temp_directory.ts";

Deno.test("joinCluster() sends its invitation to no server of another CA", async () => {
  const [inviting, other] = [await Authority.create("inviting"), await Authority.create("other")];
  const [ours, theirs] = [inviting.certificate.cert, other.certificate.cert];
  for (const authorities of [theirs, `${ours}\n${theirs}`]) {
    const paths = [];
    const { cert, key } = await other.issue();
    const options = { hostname: "127.0.0.1", port: 0, cert, key, onListen() {} };
    await using server = Deno.serve(options, ({ url }) => {
      const isFirst = paths.push(new URL(url).pathname) === 1;
      return isFirst ? new Response(authorities) : new Response(NOT_INVITED, { status: 403 });
    });
    const text = writeInvitation(inviting.certificate, `127.0.0.1:${server.addr.port}`, Date.now());
    const folder = new SecureFolder(`${tempDirectory()}/secure`);
    const join = () => joinCluster(folder, text, [], new AbortController().signal);
    await assertRejects(join, CommandError, "is not a member of the inviting cluster");
    assertEquals(paths, [AUTHORITY_PATH]);
  }
});
