import { assertEquals, assertThrows } from "@std/assert";
import { SharedListeners } from "../../src/client/transport/shared_listeners.ts";

function setUp() {
  const [target, deferred] = [new EventTarget(), []];
  const listeners = new SharedListeners(target, { defer: (run) => deferred.push(run) });
  return { listeners, deferred, fire: () => target.dispatchEvent(new Event("change")) };
}

Deno.test("SharedListeners calls the others after one throws, and reports its error", () => {
  const { listeners, deferred, fire } = setUp();
  const called = [];
  listeners.add("change", () => JSON.parse("{"));
  listeners.add("change", () => called.push("second"));
  fire();
  assertEquals(called, ["second"]);
  assertThrows(deferred[0], SyntaxError);
});

Deno.test("SharedListeners skips a listener that is added or removed during the event", () => {
  const { listeners, fire } = setUp();
  const called = [];
  const [removed, added] = ["removed", "added"].map((name) => () => called.push(name));
  listeners.add("change", () => {
    listeners.remove("change", removed);
    listeners.add("change", added);
  });
  listeners.add("change", removed);
  fire();
  assertEquals(called, []);
  fire();
  assertEquals(called, ["added"]);
});
