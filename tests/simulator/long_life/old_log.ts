import { ByteWriter } from "../../../src/base/byte_writer.ts";
import { STORAGE_ID_BYTES } from "../../../src/base/storage_identity.ts";
import { COMMANDS_LEVEL } from "../../../src/base/level.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { encodeMemberAttributes } from "../../../src/core/state_machine/member.ts";
import { PROPOSER_WINDOW } from "../../../src/core/state_machine/proposer_table.ts";
import {
  AuthRoleGrantPermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
} from "../../../src/proto/auth.ts";
import { AuthCommand } from "../../../src/proto/auth_command.ts";
import { create, encodeToBytes } from "../../../src/proto/codec.ts";
import {
  type Batch,
  type Command,
  CommandKind,
  encodeBatch,
  encodeNumberBody,
  type RequestIdentity,
  stampBatch,
} from "../../../src/proto/command.ts";
import { DeleteRangeRequest, PutRequest, TxnRequest } from "../../../src/proto/kv.ts";
import { LeaseKeepAliveRequest, LeaseRevokeRequest } from "../../../src/proto/lease.ts";
import { AlarmAction, AlarmRequest } from "../../../src/proto/maintenance.ts";
import { Login } from "../../../src/proto/login.ts";
import { OddCommands } from "../clients/odd_commands.ts";
import type { RandomRequests } from "../clients/random_requests.ts";
import { compact, grant, type WriteRequest } from "../clients/requests.ts";
import type { KvModel } from "../model/kv_model.ts";
import { BorderCommands } from "./border_commands.ts";

const COMMANDS_MAX = 5;
const BORDER_RATE = 0.3;
const MIXED_RATE = 0.03;
/** Proposing members, weighted towards the first. */
const ORIGINS = [1n, 1n, 1n, 2n, 3n, 4n];
/** Number of clients that use request identities. */
const CLIENTS = 5;
/** Maximum jump in sequence numbers. */
const LEAP = 1_200;
/** Time advances in multiples of this, so it often lands exactly on a lease deadline. */
const TICK_MS = 250;
/** Number of lease IDs. */
const LEASES = 40;
const NOTHING = new Uint8Array(0);
/** The origin of setup batches. */
const OPERATOR = 99n;
/** Placeholder password hashes in base64. */
const HASHES = ["", "b25l", "dHdv"];

/** Sequence numbers that mostly increment, but also jump ahead or repeat near the window's edge. */
class Numbers {
  #newest = 0;

  next(prng: Prng): number {
    const roll = prng.next();
    if (roll < 0.15) return Math.max(1, this.#newest - prng.between(0, 4));
    if (roll < 0.2) return Math.max(1, this.#newest - PROPOSER_WINDOW + prng.between(-1, 3));
    this.#newest += roll < 0.25 ? prng.between(1, LEAP) : 1;
    return this.#newest;
  }
}

/**
 * Generates a log with late retries, many leases and other events that members never produce in the
 * seconds a simulation lasts.
 */
export class OldLog {
  readonly #prng: Prng;
  readonly #model: KvModel;
  readonly #requests: RandomRequests;
  readonly #odd: OddCommands;
  /** A separate stream for boundary commands. */
  readonly #borderPrng: Prng;
  readonly #borders: BorderCommands;
  #isMixing = false;
  readonly #incarnations = new Map<bigint, number>();
  readonly #batches = new Map<bigint, Numbers>();
  readonly #sequences = Array.from({ length: CLIENTS }, () => new Numbers());
  /** Logins that commands may carry. */
  logins: readonly number[] = [];
  clockMs = 0;
  #sureCount = 0;

  constructor(prng: Prng, borderPrng: Prng, model: KvModel, requests: RandomRequests) {
    this.#borderPrng = borderPrng;
    this.#borders = new BorderCommands(borderPrng);
    this.#prng = prng;
    this.#model = model;
    this.#requests = requests;
    this.#odd = new OddCommands(prng);
  }

  /** The first entry: enables every feature level and creates the users. */
  first(): Uint8Array {
    return this.acceptedEntry([
      { kind: CommandKind.Level, body: encodeNumberBody(COMMANDS_LEVEL) },
      ...USERS,
    ]);
  }

  /** An entry that passes deduplication and authorization regardless of earlier entries. */
  acceptedEntry(requests: readonly WriteRequest[]): Uint8Array {
    const commands = requests.map((request) => ({
      ...request,
      identity: null,
      login: Login.Internal,
    }));
    return this.#stamped({ origin: OPERATOR, incarnation: ++this.#sureCount, number: 1, commands });
  }

  #stamped(batch: Batch): Uint8Array {
    const writer = new ByteWriter();
    encodeBatch(batch, writer);
    return stampBatch(writer.view(), this.clockMs);
  }

  /**
   * The next entry.
   * @param over Leases to expire.
   */
  next(over: readonly bigint[]): Uint8Array {
    const prng = this.#prng;
    this.clockMs += TICK_MS * (prng.chance(0.02) ? 80 : prng.between(0, 3));
    if (prng.chance(0.04)) return this.#incident();
    const { mixed } = this.#borders;
    if (this.#isMixing) {
      this.#isMixing = false;
      return this.#batch(mixed.then());
    }
    if (this.#borderPrng.chance(MIXED_RATE)) {
      this.#isMixing = true;
      return this.acceptedEntry([...USERS, ...mixed.before()]);
    }
    const ends = over.map((id) => ({
      kind: CommandKind.LeaseExpire,
      body: encodeToBytes(LeaseRevokeRequest, { id }),
    }));
    const count = prng.between(0, COMMANDS_MAX);
    const commands = Array.from({ length: count }, () => this.#command());
    while (this.#borderPrng.chance(BORDER_RATE)) {
      commands.push(this.#borders.next(this.#model.leases));
    }
    return this.#batch([...ends, ...commands]);
  }

  #batch(requests: readonly WriteRequest[]): Uint8Array {
    const prng = this.#prng;
    const origin = ORIGINS[prng.between(0, ORIGINS.length)];
    const newest = this.#incarnations.get(origin) ?? 1;
    const incarnation = Math.max(1, newest + [0, -1, 1][prng.chance(0.9) ? 0 : prng.between(0, 3)]);
    if (incarnation > newest || !this.#batches.has(origin)) {
      this.#incarnations.set(origin, incarnation);
      this.#batches.set(origin, new Numbers());
    }
    const number = (this.#batches.get(origin) as Numbers).next(prng);
    const commands = requests.map((request): Command => {
      const login = this.logins.length === 0
        ? Login.Anonymous
        : this.logins[prng.between(0, this.logins.length)];
      // Member attributes carry no request identity.
      const identity = request.kind === CommandKind.MemberAttributes ? null : this.#identity();
      return { ...request, identity, login };
    });
    return this.#stamped({ origin, incarnation, number, commands });
  }

  #identity(): RequestIdentity | null {
    const prng = this.#prng;
    if (prng.chance(0.5)) return null;
    // Skewed towards the first clients.
    const client = Math.floor(prng.next() * prng.next() * CLIENTS);
    return { client: BigInt(client + 1), sequence: this.#sequences[client].next(prng) };
  }

  #command(): WriteRequest {
    const prng = this.#prng;
    const { revision, leases } = this.#model;
    const id = BigInt(prng.between(1, LEASES));
    const own = prng.chance(0.5) ? [...leases] : [];
    const make: readonly (readonly [number, () => WriteRequest])[] = [
      [6, () => this.#odd.next(this.#model)],
      [6, () => ({
        kind: CommandKind.Put,
        body: encodeToBytes(PutRequest, this.#requests.put(own)),
      })],
      [1, () => ({
        kind: CommandKind.DeleteRange,
        body: encodeToBytes(DeleteRangeRequest, this.#requests.delete()),
      })],
      [3, () => ({
        kind: CommandKind.Txn,
        body: encodeToBytes(TxnRequest, this.#requests.txn(revision, own)),
      })],
      [1, () => ({
        kind: CommandKind.Txn,
        body: encodeToBytes(TxnRequest, this.#requests.puts()),
      })],
      [1, () => compact(revision + 2 - prng.between(0, 30))],
      [4, () => grant(id, prng.between(1, 6))],
      [2, () => ({
        kind: CommandKind.LeaseRenew,
        body: encodeToBytes(LeaseKeepAliveRequest, { id }),
      })],
      [1, () => ({ kind: CommandKind.TokenSecret, body: Uint8Array.of(prng.between(0, 9)) })],
      [1, () => ({
        kind: prng.chance(0.4) ? CommandKind.AuthEnable : CommandKind.AuthDisable,
        body: NOTHING,
      })],
      [4, () => auth(this.#access())],
      [1, () => ({ kind: CommandKind.MemberAttributes, body: this.#attributes() })],
    ];
    let roll = prng.between(0, make.reduce((sum, [weight]) => sum + weight, 0));
    const [, one] = make.find(([weight]) => (roll -= weight) < 0) ?? make[0];
    return one();
  }

  /** A random change to root, to "odd", or to permissions on the existing keys. */
  #access(): AuthCommand {
    const prng = this.#prng;
    const one = <T>(items: readonly T[]): T => items[prng.between(0, items.length)];
    const name = one(["root", "odd"]);
    const hashedPassword = one(HASHES);
    const options = { noPassword: prng.chance(0.5) };
    const perm = { permType: prng.between(0, 3), ...this.#requests.interval() };
    const make: readonly (() => AuthCommand)[] = [
      () => ({ userAdd: create(AuthUserAddRequest, { name, options, hashedPassword }) }),
      () => ({
        userChangePassword: create(AuthUserChangePasswordRequest, { name, hashedPassword }),
      }),
      () => ({ userDelete: { name } }),
      () => ({ userGrantRole: { user: name, role: name } }),
      () => ({ userGrantRole: { user: name, role: name } }),
      () => ({ userRevokeRole: { name, role: name } }),
      () => ({ roleDelete: { role: "root" } }),
      () => ({
        roleGrantPermission: create(AuthRoleGrantPermissionRequest, { name: "odd", perm }),
      }),
      () => ({
        roleGrantPermission: create(AuthRoleGrantPermissionRequest, { name: "odd", perm }),
      }),
    ];
    return one(make)();
  }

  /** Raises alarms in random order, sends commands under them, and clears them. */
  #incident(): Uint8Array {
    const prng = this.#prng;
    const alarms = Array.from({ length: 3 }, () => ({
      memberId: BigInt(prng.between(1, 5)),
      alarm: prng.between(1, 3),
    }));
    const alarmCommand = (action: number, alarm: Partial<AlarmRequest> = {}) => ({
      kind: CommandKind.Alarm,
      body: encodeToBytes(AlarmRequest, create(AlarmRequest, { action, ...alarm })),
    });
    return this.acceptedEntry([
      ...alarms.map((alarm) => alarmCommand(AlarmAction.ACTIVATE, alarm)),
      alarmCommand(AlarmAction.GET),
      ...Array.from({ length: COMMANDS_MAX }, () => this.#command()),
      ...alarms.map((alarm) => alarmCommand(AlarmAction.DEACTIVATE, alarm)),
    ]);
  }

  #attributes(): Uint8Array {
    const number = this.#prng.between(1, 6);
    const instanceId = new Uint8Array(STORAGE_ID_BYTES).fill(number);
    return encodeMemberAttributes({
      id: BigInt(number),
      name: `n${number}`,
      clientUrls: [],
      instanceId,
    });
  }
}

/** Creates root and an ordinary user. */
const USERS: readonly WriteRequest[] = ["root", "odd"].flatMap((name) => [
  auth({ userAdd: create(AuthUserAddRequest, { name, options: { noPassword: true } }) }),
  auth({ roleAdd: { name } }),
  auth({ userGrantRole: { user: name, role: name } }),
]);

function auth(command: AuthCommand): WriteRequest {
  return { kind: CommandKind.Auth, body: encodeToBytes(AuthCommand, command) };
}
