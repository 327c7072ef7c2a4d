/**
 * `--secure` and `--join`: a cluster with its own CA and a generated root password.
 * {@linkcode SecureMember} drives it, `SecureFolder` stores the keys, and an invitation admits a
 * new member.
 */
import { messageOf } from "../../../base/error_message.ts";
import { sleep } from "../../../base/sleep.ts";
import { stat } from "node:fs/promises";
import { isatty } from "node:tty";
import { STDOUT, writeAllSync } from "../../runtime/stdio.ts";
import { MemberError } from "../../../backend/errors.ts";
import type { InitialMember } from "../../../backend/member/membership/identity.ts";
import { memberIdOf } from "../../../backend/member/membership/member_id.ts";
import type { Member } from "../../../backend/member/member.ts";
import { RpcError } from "../../../base/rpc_error.ts";
import { CommandError, reasonOf } from "../../../base/command_error.ts";
import { hostsOf, LOOPBACK_HOSTS } from "../../flags/listen_url.ts";
import type { SecureSettings } from "../../flags/secure_flags.ts";
import type { ServeOptions } from "../../flags/serve_flags.ts";
import type { Logger } from "../monitoring/log.ts";
import { bootstrapRootUser } from "./bootstrap_root_user.ts";
import { joinCluster, requestPromotion } from "./join_cluster.ts";
import {
  ADDRESS_FILE,
  type Authority,
  generateAuthority,
  PASSWORD_FILE,
  SecureFolder,
} from "./secure_folder.ts";
import { joinCommand, welcome } from "./welcome.ts";

/**
 * The interval between renewal checks. It is short because a clock correction can expire the
 * certificate at once.
 */
const RENEWAL_CHECK_MS = 60_000;
/** The pause after a proposal has failed. */
const RETRY_MS = 500;

/** Manages a member's certificates, and keeps clients out until authentication is enabled. */
export class SecureMember implements Disposable {
  /** The server's options, with the peers that joining has discovered. */
  readonly options: ServeOptions;
  readonly #settings: SecureSettings;
  readonly #folder: SecureFolder;
  readonly #logger: Logger;
  readonly #renewal: ReturnType<typeof setInterval>;

  private constructor(
    options: ServeOptions,
    settings: SecureSettings,
    folder: SecureFolder,
    hosts: readonly string[],
    logger: Logger,
  ) {
    this.options = options;
    this.#settings = settings;
    this.#folder = folder;
    this.#logger = logger;
    this.#renewal = setInterval(() => this.#renew(hosts), RENEWAL_CHECK_MS);
  }

  /**
   * Creates, joins or loads the cluster's CA, and issues this member's certificate if necessary.
   *
   * @param signal Aborts a join; its reason is thrown.
   * @throws {CommandError} if the certificates cannot be obtained
   */
  static async prepare(
    options: ServeOptions,
    settings: SecureSettings,
    logger: Logger,
    signal: AbortSignal,
  ): Promise<SecureMember> {
    const { advertisePeerUrls, listenPeerUrls, clientPort } = options;
    const folder = new SecureFolder(settings.dir);
    const { invitation } = settings;
    const isJoining = invitation !== "";
    const peers = isJoining ? await joinCluster(folder, invitation, advertisePeerUrls, signal) : [];
    if (!isJoining) await ensureAuthority(folder, settings);
    const urls = [
      ...advertisePeerUrls,
      ...listenPeerUrls,
      ...clientPort.advertiseUrls,
      ...clientPort.listenUrls,
    ];
    const hosts = [...new Set([...LOOPBACK_HOSTS, ...hostsOf(urls)])];
    await folder.renew(hosts);
    const [address] = clientPort.advertiseUrls;
    // Written only on a change: a full disk may have free space again once the storage is open.
    if (await folder.read(ADDRESS_FILE) !== address) await folder.write(ADDRESS_FILE, address);
    const known = isJoining ? await withOthers(options, peers) : options;
    return new SecureMember(known, settings, folder, hosts, logger);
  }

  /** Resolves when clients may be served: the root user exists and authentication is enabled. */
  async requireAuthentication(member: Member, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await bootstrapRootUser(member, this.#folder, signal);
        break;
      } catch (error) {
        if (!(error instanceof RpcError) && !(error instanceof MemberError)) throw error;
        // There is no leader, or it has changed.
        await sleep(member.clock, RETRY_MS);
      }
    }
  }

  /** Prints a new root password on the terminal, or logs the path of the file that holds it. */
  async announce(): Promise<void> {
    const password = await this.#folder.read(PASSWORD_FILE);
    if (password === null) return;
    if (!isatty(STDOUT)) {
      const path = `${this.#folder.path}/${PASSWORD_FILE}`;
      const msg = "root password written to a file; read it and delete the file";
      this.#logger.log("info", "server/secure", msg, { path });
      // Why: an invitation grants full access, so the log has only the command that prints one.
      const command = `kvorum invite ${this.options.dataDir}`;
      const hint = "to add a member, run this command here, and its output on the new machine";
      return this.#logger.log("info", "server/secure", hint, { command });
    }
    const text = await welcome(this.#folder, {
      clientUrls: this.options.clientPort.advertiseUrls,
      dataDir: this.options.dataDir,
      password,
      joinCommand: await joinCommand(this.#folder, await this.#folder.authority() as Authority),
    });
    writeAllSync(STDOUT, new TextEncoder().encode(text));
    await this.#folder.remove(PASSWORD_FILE);
  }

  /**
   * Updates this member's peer URLs in the cluster if the machine's address has changed. The
   * address was detected, not configured, so the operator would not know to update it.
   */
  async updatePeerUrls(member: Member, signal: AbortSignal): Promise<void> {
    const peerUrls = [...this.options.advertisePeerUrls].sort();
    const { memberId: id, machine, clock } = member;
    await member.ready;
    while (!signal.aborted) {
      const known = machine.members.get(id)?.peerUrls.join();
      if (known === undefined || known === peerUrls.join()) return;
      try {
        await member.changeMembers({ kind: "update", id, peerUrls }, { signal });
        const fields = { before: known, now: peerUrls.join() };
        this.#logger.log("info", "server/secure", "updated the peer URLs of this member", fields);
      } catch (error) {
        if (!(error instanceof MemberError) && !signal.aborted) throw error;
        await sleep(clock, RETRY_MS);
      }
    }
  }

  /** Requests promotion if this member joined by invitation. */
  async requestPromotion(member: Member, signal: AbortSignal): Promise<void> {
    const { invitation } = this.#settings;
    if (invitation === "") return;
    const { advertisePeerUrls } = this.options;
    await requestPromotion(
      member,
      this.#folder,
      invitation,
      advertisePeerUrls,
      this.#logger,
      signal,
    );
  }

  async #renew(hosts: readonly string[]): Promise<void> {
    try {
      await this.#folder.renew(hosts);
    } catch (error) {
      const fields = { error: messageOf(error) };
      this.#logger.log("error", "server/secure", "cannot renew the certificate", fields);
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#renewal);
  }
}

/**
 * Rejects a start without TLS on a secure cluster's data: the member could reach no peer, and only
 * its log would show that.
 *
 * @throws {CommandError}
 */
export async function rejectInsecureStart({ dataDir, peerTls }: ServeOptions): Promise<void> {
  if (peerTls !== null) return;
  const { authorityFile } = new SecureFolder(`${dataDir}/secure`);
  try {
    await stat(authorityFile);
  } catch (error) {
    if (/^(ENOENT|ENOTDIR)$/.test(Object(error).code)) return;
    throw new CommandError(`Cannot use the data directory ${dataDir}: ${reasonOf(error)}`);
  }
  throw new CommandError(`${dataDir} belongs to a secure cluster: start it with --secure again`);
}

async function ensureAuthority(
  folder: SecureFolder,
  { namesOthers }: SecureSettings,
): Promise<void> {
  if (await folder.authority() !== null) return;
  if (namesOthers) {
    throw new CommandError(
      "--secure bootstraps one member: omit --initial-cluster, and add the others with " +
        "`kvorum invite`",
    );
  }
  await folder.create(await generateAuthority());
}

/** The options as if `--initial-cluster` had listed the running members. */
async function withOthers(options: ServeOptions, peers: readonly string[]): Promise<ServeOptions> {
  const others = await Promise.all(peers.map(async (url): Promise<InitialMember> => ({
    id: await memberIdOf([url], options.clusterToken),
    name: url,
    peerUrls: [url],
    isLearner: false,
  })));
  return {
    ...options,
    joinsExisting: true,
    initialMembers: [...options.initialMembers, ...others],
  };
}
