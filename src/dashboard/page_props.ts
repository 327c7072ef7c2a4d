import type { KvorumClient } from "../client/mod.ts";
import type { Draft } from "./keys/key_context.ts";
import type { LiveCluster } from "./live/live_cluster.ts";
import type { TabReplica } from "./live/tab_replica.tsx";
import type { Scene } from "./picture/scene.ts";
import type { DashboardSession, Principal } from "./session/session.ts";
import type { Route } from "./ui/route.ts";

/** Everything that a page can use. */
export interface PageProps {
  readonly session: DashboardSession;
  readonly principal: Principal;
  /** The unsaved edits, by key. They outlive a page and an expired login. */
  readonly drafts: Map<string, Draft>;
  readonly cluster: LiveCluster;
  readonly scene: Scene;
  readonly tab: TabReplica;
  readonly client: KvorumClient;
  readonly params: Route["params"];
}
