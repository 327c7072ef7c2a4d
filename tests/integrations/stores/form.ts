// deno-lint-ignore-file explicit-module-boundary-types -- test helpers
/** A page with one text field, on a simulated cluster. */
import { writableKeyStore } from "../../../src/integrations/stores/mod.ts";
import { Rig } from "../../simulator/endurance/rig.ts";
import { LINKS } from "../../support/link_grid.ts";
import { mount, openPage, stored } from "./fixture.ts";

/** Runs a test whose field is the key `a`. */
export async function withForm(run, { roundTripMs = 600 } = {}) {
  const rig = new Rig(1);
  await rig.start();
  using page = openPage();
  const client = rig.connect({ ...LINKS.ocean, roundTripMs });
  const other = rig.connect();
  const store = writableKeyStore(client, "a");
  const view = mount(store);
  await rig.until("the form to load", 20_000, () => !view.isLoading);
  const results = [];
  async function type(text, pauseMs) {
    for (const letter of text) {
      store.update((it) => (it ?? "") + letter).then((isStored) => results.push(isStored));
      await rig.pass(pauseMs);
    }
  }
  const read = () => rig.finish("a read", 10_000, stored(other, "a"));
  await run({ rig, page, client, other, store, view, type, read, results });
  view.unmount();
  await rig.close();
}
