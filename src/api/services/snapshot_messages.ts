import { sha256, type StreamingHash } from "../../base/sha256.ts";
import type { BoltFile } from "../../core/state_machine/etcd_file/bolt_writer.ts";
import type { exportToEtcd } from "../../core/state_machine/etcd_file/export.ts";
import { SNAPSHOT_MAGIC } from "../../core/state_machine/snapshot_file.ts";
import type { SnapshotResponse } from "../../proto/maintenance.ts";
import { abortCheckOf, type CallContext } from "../call_context.ts";
import { ETCD_STORAGE_VERSION } from "../etcd_version.ts";
import type { Backend } from "../../backend/backend.ts";

/** What a server supplies for snapshots, and a browser bundle leaves out. */
export interface SnapshotOptions {
  /** A native hash, which is several times faster than the portable one. */
  readonly createSha256: () => StreamingHash;
  /** Called as a backup begins. */
  readonly onBackup: () => void;
  /** Writes etcd's format, for gRPC clients. */
  readonly exportToEtcd: typeof exportToEtcd;
}

/** The bytes per message: small enough to be sent whole, without the slicing of large responses. */
const BLOB_BYTES = 64_000;
/**
 * The bytes streamed between pauses. Why: writes to a fast reader never block, and a runtime that
 * always has work polls its other sockets, such as those of peers, too rarely.
 */
const BURST_BYTES = 262_144;

/**
 * Streams a snapshot: the file in chunks, then its digest in a final message that `remainingBytes`
 * does not count, as in etcd. It holds the state at its first read, however slow the later ones
 * are.
 */
export function snapshotMessages(
  backend: Backend,
  context: CallContext,
  { createSha256 = () => sha256.create(), exportToEtcd }: Partial<SnapshotOptions>,
): AsyncGenerator<SnapshotResponse> {
  // etcd's tools use gRPC and need etcd's format. Kvorum's clients of every release need Kvorum's.
  return context.isGrpcStream && exportToEtcd !== undefined
    ? inEtcdFormat(backend, context, createSha256(), exportToEtcd)
    : inOwnFormat(backend, context, createSha256());
}

async function* inEtcdFormat(
  backend: Backend,
  context: CallContext,
  hash: StreamingHash,
  layOut: typeof exportToEtcd,
): AsyncGenerator<SnapshotResponse> {
  const { clusterId, appliedIndex: index, term } = backend.status();
  const frozen = backend.freezer.freezeData();
  try {
    const layout = layOut(backend.machine, { clusterId, index, term }, frozen);
    const step = () => layout.next().value ?? null;
    const file = await backend.slices.run(step, abortCheckOf(context), Infinity);
    yield* messagesOf(backend, hash, file);
  } finally {
    frozen.release();
  }
}

async function* inOwnFormat(
  backend: Backend,
  context: CallContext,
  hash: StreamingHash,
): AsyncGenerator<SnapshotResponse> {
  const { clusterId, appliedIndex: index, term } = backend.status();
  const backup = backend.freezer.beginBackup({ clusterId, index, term });
  try {
    let sentBytes = 0;
    if (!backup.measure()) {
      // The first bytes are known already. They go out now, so that the client does not time out.
      const blob = SNAPSHOT_MAGIC.slice();
      sentBytes = blob.length;
      await hash.update(blob);
      const remainingBytes = Math.max(1, backend.machine.bytesInUse);
      yield { remainingBytes, blob, version: ETCD_STORAGE_VERSION };
      await backend.slices.run(() => backup.measure() || null, abortCheckOf(context), Infinity);
    }
    const parts = withoutStart(backup.parts(), sentBytes);
    yield* messagesOf(backend, hash, { parts, byteLength: backup.byteLength - sentBytes });
  } finally {
    backup.release();
  }
}

function* withoutStart(parts: Iterable<Uint8Array>, byteCount: number): Generator<Uint8Array> {
  for (const part of parts) {
    yield part.subarray(byteCount);
    byteCount = Math.max(0, byteCount - part.length);
  }
}

async function* messagesOf(
  { slices }: Backend,
  hash: StreamingHash,
  { parts, byteLength }: BoltFile,
): AsyncGenerator<SnapshotResponse> {
  let remainingBytes = byteLength;
  let pausedAtBytes = byteLength;
  for (const part of parts) {
    for (let at = 0; at < part.length; at += BLOB_BYTES) {
      if (pausedAtBytes - remainingBytes >= BURST_BYTES) {
        pausedAtBytes = remainingBytes;
        await slices.finish(() => true);
      }
      const blob = part.subarray(at, at + BLOB_BYTES);
      await hash.update(blob);
      remainingBytes -= blob.length;
      yield { remainingBytes, blob, version: ETCD_STORAGE_VERSION };
    }
  }
  yield {
    remainingBytes: 0,
    blob: new Uint8Array(await hash.digest()),
    version: ETCD_STORAGE_VERSION,
  };
}
