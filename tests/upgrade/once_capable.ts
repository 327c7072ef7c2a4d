import { until } from "../support/until.ts";

/**
 * Sends a request that raises the feature level, until every member has confirmed its support.
 *
 * A member that stalls for two seconds counts as one without support. The cluster then rejects the
 * request as "not capable", which has no effect. Any other error is thrown at once.
 */
export async function onceCapable<T>(send: () => Promise<T>): Promise<T> {
  let result: T;
  await until(async () => {
    try {
      result = await send();
      return true;
    } catch (error) {
      if (!String(error).includes("not capable")) throw error;
      return false;
    }
  });
  return result!;
}
