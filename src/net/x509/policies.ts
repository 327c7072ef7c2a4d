/** Certificate policy processing, with any policy acceptable, as in etcd. Ref: RFC 5280 §6.1. */
import type { ParsedCertificate } from "./x509.ts";

const ANY_POLICY = "551d2000";

/**
 * One level of the RFC's valid policy tree: each valid policy, with the policies that satisfy it in
 * the next certificate. Earlier levels do not matter when any policy is acceptable.
 */
type Level = Map<string, readonly string[]>;

/**
 * Whether a path, from the leaf to the trust anchor, satisfies the policy constraints of its CAs.
 */
export function satisfiesPolicies(path: readonly ParsedCertificate[]): boolean {
  let level: Level = new Map([[ANY_POLICY, [ANY_POLICY]]]);
  // Each counts the certificates that may follow before its constraint applies.
  let untilExplicit = Infinity;
  let untilNoMapping = Infinity;
  let untilNoAny = Infinity;
  for (let i = path.length - 2; i > 0; i--) {
    const { policies, subject, issuer } = path[i];
    const isSelfIssued = subject === issuer;
    level = nextLevel(level, policies.asserted, untilNoAny > 0 || isSelfIssued);
    if (untilExplicit <= 0 && level.size === 0) return false;
    for (const [from, targets] of policies.mappings) {
      if (from === ANY_POLICY || targets.includes(ANY_POLICY)) return false;
      if (untilNoMapping <= 0) level.delete(from);
      else if (level.has(from) || level.has(ANY_POLICY)) level.set(from, targets);
    }
    const step = isSelfIssued ? 0 : 1;
    untilExplicit = Math.min(untilExplicit - step, policies.requireExplicitAfter);
    untilNoMapping = Math.min(untilNoMapping - step, policies.inhibitMappingAfter);
    untilNoAny = Math.min(untilNoAny - step, policies.inhibitAnyAfter);
  }
  const { asserted, requireExplicitAfter } = path[0].policies;
  const needsPolicy = path.length > 1 && (untilExplicit <= 1 || requireExplicitAfter === 0);
  return !needsPolicy || nextLevel(level, asserted, untilNoAny > 0).size > 0;
}

function nextLevel(level: Level, asserted: readonly string[], allowsAny: boolean): Level {
  const expected = new Set([...level.values()].flat());
  const valid = asserted.filter((policy) =>
    policy !== ANY_POLICY && (expected.has(policy) || level.has(ANY_POLICY))
  );
  const inherited = allowsAny && asserted.includes(ANY_POLICY) ? [...expected] : [];
  return new Map([...valid, ...inherited].map((policy) => [policy, [policy]]));
}
