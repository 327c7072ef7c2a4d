/** A page with a member on IndexedDB, which joins the cluster that served it. */
import { InProcessMember } from "@kvorum/kvorum/embedded";
import { indexedDbLogStore } from "@kvorum/kvorum/storage/indexeddb";

/** Opens the member, and returns its value of the key k or the reason why it has none. */
export async function join(peerSecret: string): Promise<string | undefined> {
  try {
    const member = await InProcessMember.open({
      storage: indexedDbLogStore("member"),
      name: "page",
      peerUrls: [],
      peerSecret,
      join: { endpoints: location.origin },
    });
    return (await member.connect().get("k", { deadlineMs: 60_000 }))?.text();
  } catch (error) {
    return `${error}`;
  }
}
