/**
 * Collects each member's role and term for the picture. A member knows only its own, so the tabs
 * exchange reports on a channel of their own. The cluster does not depend on them.
 */
import { NAMES } from "./member.ts";
import type { MemberReport, MemberView } from "./state.ts";

const REPORT_INTERVAL_MS = 200;

/**
 * Calls `show` with all members, several times a second.
 * @param own Returns the name and report of this tab's member, or null if it runs none.
 */
export function exchangeReports(
  own: () => readonly [name: string, report: MemberReport] | null,
  show: (members: MemberView[]) => void,
): void {
  const reports = new Map<string, MemberReport>();
  const channel = new BroadcastChannel("reports");
  channel.onmessage = ({ data: [name, report] }) => reports.set(name, report);

  async function refresh(): Promise<void> {
    const { held = [] } = await navigator.locks.query();
    const entry = own();
    if (entry !== null) {
      reports.set(...entry);
      channel.postMessage(entry);
    }
    show(NAMES.map((name) => {
      const isOpen = held.some((lock) => lock.name === name);
      if (!isOpen) reports.delete(name);
      return { name, isOpen, report: reports.get(name) ?? null };
    }));
    setTimeout(refresh, REPORT_INTERVAL_MS);
  }
  refresh();
}
