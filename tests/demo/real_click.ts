import type { Tab } from "../host/browser/driven_page.ts";

interface MouseTab extends Tab {
  readonly mouse: { click(x: number, y: number): Promise<void> };
}

/** Clicks the element that an expression finds, with a real mouse in Chromium or Firefox. */
export async function realClick(tab: MouseTab, element: string): Promise<void> {
  const { x, y, width, height } = await tab.evaluate<Record<string, number>>(`((element) => {
    element.scrollIntoView({ block: "center" });
    return element.getBoundingClientRect().toJSON();
  })(${element})`);
  await tab.mouse.click(x + width / 2, y + height / 2);
}
