import { realpath } from "node:fs/promises";
import { writeInvitation } from "./invitation.ts";
import { ADDRESS_FILE, type Authority, type SecureFolder } from "./secure_folder.ts";
import { variableAssignment } from "../../runtime/system_syntax.ts";

/** The facts that are printed when a secure cluster starts. */
export interface Welcome {
  readonly clientUrls: readonly string[];
  /** Shown so that a start in the wrong directory is noticed. */
  readonly dataDir: string;
  /** Root's password, or null if it was shown earlier. */
  readonly password: string | null;
  /** The command that adds a member, or null if the cluster has a fixed size. */
  readonly joinCommand: string | null;
}

/** The command with which another machine can join this cluster within an hour. */
export async function joinCommand(folder: SecureFolder, authority: Authority): Promise<string> {
  const address = new URL(await folder.read(ADDRESS_FILE) ?? "");
  return `kvorum serve --join ${writeInvitation(authority, address.host, Date.now())}`;
}

/** The text that tells the operator how to use a new secure cluster. */
export async function welcome(
  folder: SecureFolder,
  { clientUrls, dataDir, password, joinCommand }: Welcome,
): Promise<string> {
  const authorityFile = await realpath(folder.authorityFile);
  const login = password === null ? "" : `
  user      root
  password  ${password}     (shown only once)
`;
  const more = joinCommand === null ? "" : `
Add a member within an hour (\`kvorum invite\` prints a new invitation):

  ${joinCommand}
`;
  return `
Ready at ${clientUrls[0]}, with TLS and authentication.
Data directory: ${await realpath(dataDir)}
${login}
Use it in this shell, with kvorum or etcdctl:

  ${variableAssignment("ETCDCTL_ENDPOINTS", clientUrls.join())}
  ${variableAssignment("ETCDCTL_CACERT", authorityFile)}
  kvorum --user root put greeting hello
${more}
`;
}
