/** The default command of the container images, which must not start an open server. */
import { CommandError } from "../base/command_error.ts";

/** The arguments that start a member with TLS and authentication in an image. */
const SECURE_ARGUMENTS: readonly string[] = [
  "serve",
  "--secure",
  "--data-dir=data",
  "--listen-peer-urls=https://127.0.0.1:2380",
  "--advertise-client-urls=https://127.0.0.1:2379",
];

/** The arguments that start a member without either. */
export const OPEN_ARGUMENTS: readonly string[] = [
  "serve",
  "--allow-unauthenticated",
  "--data-dir=data",
  "--listen-client-urls=http://0.0.0.0:2379",
  "--advertise-client-urls=http://127.0.0.1:2379",
];

/** The error that lets the user choose between them. */
export function containerChoice(): CommandError {
  return new CommandError(`This image needs a command after its name.

With TLS and a generated root password:
  ${SECURE_ARGUMENTS.join(" ")}

Without authentication, so that any client that reaches the port can read and change every key:
  ${OPEN_ARGUMENTS.join(" ")}`);
}
