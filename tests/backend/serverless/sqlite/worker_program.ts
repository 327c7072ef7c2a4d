/** `worker_program.ts PATH shared|paged` ends a worker in a transaction, and then writes. */
import process from "node:process";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { FileDriver } from "../../../../src/backend/serverless/adapters/sqlite/file_driver.ts";

const [path, kind] = isMainThread ? process.argv.slice(2) : workerData;
if (isMainThread) {
  const worker = new Worker(new URL(import.meta.url), { workerData: [path, kind] });
  await new Promise((resolve) => worker.once("message", resolve));
  await worker.terminate();
}
const driver = new FileDriver(path, kind === "paged");
await driver.transaction("write", (query) => {
  query("CREATE TABLE t (id INTEGER)");
  parentPort?.postMessage("holding");
  while (!isMainThread);
});
driver.close();
process.stdout.write("written");
