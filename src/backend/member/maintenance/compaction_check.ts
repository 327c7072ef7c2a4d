import { ByteReader } from "../../../base/byte_reader.ts";
import { SlicesTimeoutError } from "../../../base/slice_scheduler.ts";
import type { MemberId } from "../../../base/ids.ts";
import { raiseAlarmCommand } from "../../../core/state_machine/own_commands.ts";
import { MemberError } from "../../errors.ts";
import {
  type CheckContext,
  decodeHashResponse,
  encodeHashResponse,
  encodeRevision,
  type HashResponse,
  isServer,
  periodicCheck,
  suspectsOf,
} from "./hash_check.ts";
import { AlarmType } from "../../../proto/maintenance.ts";
import { HASH_STEP_BYTES, type HashPass, type KvHash } from "../../../core/mvcc/hash_kv.ts";

/** The peer call by which the leader requests the hash taken at a compaction. */
const CALL = "hash/compaction";
/** Short, because the peer only looks up a stored hash. */
const CALL_TIMEOUT_MS = 2_000;

/**
 * Compares the hashes that members compute when they compact. A comparison is cheap, because it
 * hashes nothing. Every member computes the hashes, even if the check is disabled.
 *
 * Ref: etcd server/etcdserver/corrupt.go, CompactHashCheck.
 */
export class CompactionCheck {
  /** Starts a comparison if one is due. */
  readonly tick: () => void;
  readonly #context: CheckContext;
  /** The newest compaction on which all members agreed. Older ones need no check. */
  #agreedRevision = 0;

  constructor(context: CheckContext) {
    this.#context = context;
    this.tick = periodicCheck(context, () => this.#compare());
    context.calls.handleAnywhere(CALL, (body) => {
      const kept = context.machine.store.keptHashes.at(new ByteReader(body).varint());
      if (kept !== undefined) return Promise.resolve(encodeHashResponse(kept));
      return Promise.reject(new MemberError("timed out", "No hash is stored for that compaction"));
    });
    context.machine.store.onCompaction = (pass) => {
      this.#hash(pass).catch((error) => context.fail(error));
    };
  }

  async #hash(pass: HashPass): Promise<void> {
    const { machine: { store }, slices } = this.#context;
    const revision = store.compactRevision;
    store.keptHashes.begin(revision);
    let hash: KvHash | null = null;
    try {
      const result = await slices.run(() => pass.step(HASH_STEP_BYTES));
      // The pass fails if a later compaction removed its data; that compaction gets its own hash.
      if (typeof result !== "string") hash = result;
    } catch (error) {
      if (!(error instanceof SlicesTimeoutError)) throw error;
    }
    store.keptHashes.end(revision, hash);
  }

  /**
   * Compares hashes, newest first, until a mismatch or a compaction for which all members have one.
   */
  async #compare(): Promise<void> {
    const { id, machine, leads, proposeAsLeader } = this.#context;
    for (const own of machine.store.keptHashes.newestFirst()) {
      if (own.revision <= this.#agreedRevision) return;
      const members = machine.members.list().filter(isServer);
      const hashes = await this.#collectHashes(own, members.map((member) => member.id));
      if (!leads()) return;
      const suspects = suspectsOf(hashes, id);
      if (suspects.length > 0) {
        proposeAsLeader(suspects.map((suspect) => raiseAlarmCommand(suspect, AlarmType.CORRUPT)));
        return;
      }
      const comparable = [...hashes.values()].filter((response) =>
        response.compactRevision === own.compactRevision
      );
      if (comparable.length < members.length) continue;
      this.#agreedRevision = own.revision;
      return;
    }
  }

  async #collectHashes(
    own: KvHash,
    members: readonly MemberId[],
  ): Promise<ReadonlyMap<MemberId, HashResponse>> {
    const { id, calls, nowMs } = this.#context;
    const hashes = new Map<MemberId, HashResponse>([[id, own]]);
    const others = members.filter((member) => member !== id);
    await Promise.all(others.map(async (to) => {
      const options = { to, deadlineAtMs: nowMs() + CALL_TIMEOUT_MS, isIdempotent: true };
      try {
        const response = await calls.call(CALL, encodeRevision(own.revision), options);
        hashes.set(to, decodeHashResponse(response));
      } catch {
        // The peer is down or has no such hash, so the previous compaction is compared too.
      }
    }));
    return hashes;
  }
}
