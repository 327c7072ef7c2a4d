/** The playground's Watch panel on member a. Tests use the global `playground`. */
import { render } from "preact";
import { Playground } from "../../demo/playground/playground.ts";
import { FeedPanel } from "../../demo/playground/view/feed_panel.tsx";

const playground = await Playground.open({
  listener: { onMoment() {}, onFlights() {}, onNote() {} },
  delayMs: 50,
});
Object.assign(globalThis, { playground });
render(<FeedPanel name="a" client={playground.client("a")} />, document.body);
