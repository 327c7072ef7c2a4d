import { assertEquals } from "@std/assert";
import { MvccStore } from "../../../src/core/mvcc/store.ts";
import { Resumption } from "../../../src/core/state_machine/resumption.ts";

Deno.test("Resumption.resume() skips to the first member's revision, and to no later one", () => {
  const [store, resumption] = [new MvccStore(), new Resumption()];
  resumption.isPending = true;
  resumption.resume(store, 1_000);
  assertEquals(store.revision, 1_000);
  resumption.resume(store, 2_000);
  assertEquals(
    { revision: store.revision, isPending: resumption.isPending },
    { revision: 1_000, isPending: false },
  );
});
