import { assertRejects } from "@std/assert";
import { CommandError } from "../../../src/base/command_error.ts";
import { checkClusterLayout } from "../../../src/server/serve/local_cluster_data.ts";
import { tempDirectory } from "../../support/temp_directory.ts";

Deno.test("checkClusterLayout() rejects data created with other ports or another member count", async () => {
  // The directory does not exist yet, as on a first start.
  const dir = `${tempDirectory()}/kvorum-data`;
  await checkClusterLayout(dir, "--port 1 --replicas 3");
  // No member has data yet, so the layout may change.
  await checkClusterLayout(dir, "--port 2 --replicas 3");
  await Deno.mkdir(`${dir}/n1`);
  await checkClusterLayout(dir, "--port 2 --replicas 3");
  for (const other of ["--port 1 --replicas 3", "--port 2 --replicas 1"]) {
    const check = () => checkClusterLayout(dir, other);
    await assertRejects(check, CommandError, "was created with --port 2 --members 3");
  }
});

Deno.test("checkClusterLayout() accepts data from a release that did not record the layout", async () => {
  const dir = tempDirectory();
  await Deno.mkdir(`${dir}/n1`);
  await checkClusterLayout(dir, "--port 1 --replicas 3");
  await checkClusterLayout(dir, "--port 2 --replicas 3");
});
