import {
  DEFAULT_SETTINGS,
  type ExtendedDatabase,
} from "../../../src/backend/serverless/options.ts";
import { SharedLog } from "../../../src/backend/serverless/shared_log.ts";

/** Creates an empty store at a low feature level, as older releases did. Closes `database`. */
export async function createOlderStore(
  database: ExtendedDatabase,
  featureLevel: number,
): Promise<void> {
  await (await SharedLog.open({ ...DEFAULT_SETTINGS, database, featureLevel })).close();
}
