import { ByteWriter, FullWriterError } from "../../base/byte_writer.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { type LeaseId, type MemberId, NO_MEMBER } from "../../base/ids.ts";
import { COUNTERS_LEVEL } from "../../base/level.ts";
import {
  type Command,
  type CommandKind,
  isInternalCommand,
  isSameRequestKind,
  isWithheldBody,
  levelOf,
  type RequestIdentity,
} from "../../proto/command.ts";
import { Login } from "../../proto/login.ts";
import { isLeaseOfKey } from "../../base/key_lease_id.ts";
import { useRequestDecoders } from "../../proto/request_decoders.ts";
import { useResponseEncoders } from "../../proto/response_encoders.ts";
import { applyCommand, decodeResponse, encodeResponse } from "./apply_command.ts";
import type { UserRights } from "./auth/user_rights.ts";
import { IDENTITY_RESPONSE_BYTES_MAX, type IdentityTable } from "./identity_table.ts";
import type { MachineState } from "./outcome.ts";
import { type CommandResult, PartialResponse, type Reason } from "./result.ts";
import type { StoredResult } from "./stored_result.ts";

/** Runs single commands: checks their level and login, and applies each request at most once. */
export class CommandRunner {
  readonly #state: MachineState;
  readonly #identities: IdentityTable;
  /** Encodes responses for retries. The extra 64 bytes cover what the writer reserves ahead. */
  readonly #writer = new ByteWriter(256, IDENTITY_RESPONSE_BYTES_MAX + 64);
  /**
   * Key leases that their key has left. They last until the command ends, which may still use them.
   */
  readonly #leftLeases: LeaseId[] = [];

  constructor(state: MachineState, identities: IdentityTable) {
    useRequestDecoders();
    useResponseEncoders();
    this.#state = state;
    this.#identities = identities;
    const { store, leases } = state;
    store.leases = {
      attach: (lease, key) => leases.attach(lease, key),
      detach: (lease, key) => {
        leases.detach(lease, key);
        if (state.level >= COUNTERS_LEVEL && isLeaseOfKey(lease, key)) this.#leftLeases.push(lease);
      },
    };
  }

  /** Applies a command of the member `origin`. A retry gets its stored result instead. */
  apply(command: Command, origin: MemberId): CommandResult {
    const { kind, body, identity, login = Login.Anonymous } = command;
    // Safety: a command above the cluster's feature level should never be proposed. If one is, the
    // state must stay readable by older members, so not even the rejection is stored.
    if (levelOf(kind) > this.#state.level) {
      return refused("malformed command", this.#state.store.revision);
    }
    const user = this.principalOf(kind, login, origin);
    // Not stored either, because the client logs in again and retries with the same identity.
    if (typeof user === "string") return refused(user, this.#state.store.revision);
    if (identity === null) return this.#run(kind, body, user);
    const known = this.#identities.find(identity);
    const result = known === null ? this.#run(kind, body, user) : this.#replay(known, kind, login);
    // Safety: denials are not stored, or a user without permissions could evict the results that
    // other clients need for their retries.
    const isStored = known === null && result.reason !== "permission denied";
    if (isStored) this.#keep(identity, kind, login, result);
    return isWithheldBody(body) ? this.storedResultOf(command) ?? result : result;
  }

  /** The stored result of a command with a request identity, or null if none is known. */
  storedResultOf(
    { kind, identity, login = Login.Anonymous }: Omit<Command, "body">,
  ): CommandResult | null {
    const known = identity === null ? null : this.#identities.recall(identity);
    // A withheld command is stored as malformed, which says nothing about its original.
    const isWithheld = known !== "expired" && known?.reason === "malformed command";
    return known === null ? null : this.#replay(isWithheld ? "expired" : known, kind, login);
  }

  /**
   * Returns the user to authorize a command for, or null if it needs no authorization. Returns a
   * reason if the login is no longer valid, or is missing because the command was sent before
   * authentication was enabled.
   */
  principalOf(kind: CommandKind, login: number, origin: MemberId): UserRights | null | Reason {
    // A batch without an origin was created by the leader itself, and is trusted.
    if (!this.#state.auth.isEnabled || origin === NO_MEMBER || isInternalCommand(kind)) return null;
    return this.#state.auth.rightsOf(login);
  }

  #run(kind: CommandKind, body: Uint8Array, user: UserRights | null): CommandResult {
    this.#state.journals.begin(kind, user);
    const outcome = applyCommand(this.#state, kind, body, user);
    while (this.#leftLeases.length > 0) this.#state.leases.removeEmpty(this.#leftLeases.pop()!);
    const { revision } = this.#state.store;
    if (typeof outcome === "string") return { reason: outcome, response: null, revision };
    if (outcome instanceof PartialResponse) {
      const { response, pending } = outcome;
      return { reason: null, response, pending, revision };
    }
    return { reason: null, response: outcome, revision };
  }

  /** The result that a retry receives. */
  #replay(known: StoredResult | "expired", kind: CommandKind, login: number): CommandResult {
    // Safety: only the login that sent a request may read its response. Others learn only that the
    // identity was used.
    const isSameLogin = known !== "expired" &&
      (known.login === login || !this.#state.auth.isEnabled);
    if (!isSameLogin) return refused("identity expired", this.#state.store.revision);
    const { reason, response, revision } = known;
    if (!isSameRequestKind(known.kind, kind)) return refused("malformed command", revision);
    if (reason !== null) return refused(reason, revision);
    if (response === null) return refused("identity expired", revision);
    return { reason: null, response: decodeResponse(known.kind, response), revision };
  }

  #keep(identity: RequestIdentity, kind: CommandKind, login: number, result: CommandResult): void {
    const { reason, revision, pending } = result;
    const isWhole = reason === null && pending === undefined;
    const response = isWhole ? this.#encoded(kind, result.response as object) : null;
    this.#identities.record(identity, { kind, reason, revision, response, login });
  }

  /** Encodes a response, or returns null if it is too large to store. */
  #encoded(kind: CommandKind, response: object): Uint8Array | null {
    const writer = this.#writer;
    writer.reset();
    try {
      encodeResponse(kind, response, writer);
    } catch (error) {
      if (error instanceof FullWriterError) return null;
      throw error;
    }
    // Most responses, such as those to plain puts, are empty and need no allocation.
    if (writer.length === 0) return EMPTY_BYTES;
    return writer.length <= IDENTITY_RESPONSE_BYTES_MAX ? writer.copy() : null;
  }
}

function refused(reason: Reason, revision: number): CommandResult {
  return { reason, response: null, revision };
}
