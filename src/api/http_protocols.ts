/** The protocols that a host can pass to a `ServingStack`. */
import { STATUS_CODE } from "@std/http/status";
import { remoteOf } from "../base/remote.ts";
import { AcceptedWebSocket } from "../net/channel/web_socket_channel.ts";
import type { UpgradedRequest } from "../net/channel/web_socket_upgrade.ts";
import { DATABASES_PATH } from "../proto/database.ts";
import { Login } from "../proto/login.ts";
import { MULTIPLEX_PATH } from "../proto/multiplex/numbers.ts";
import { reported, rpcError } from "./errors.ts";
import { errorResponse } from "./gateway/responses.ts";
import { Router } from "./gateway/router.ts";
import { directCertificateName } from "./auth/client_certificate.ts";
import { Probes } from "./probes.ts";
import type { HttpServiceSet } from "./served_api.ts";
import type { Protocol, Route } from "./serving_stack.ts";

/** etcd's JSON gateway with server-sent events, and KV Connect. */
export function dataRoutes(services: HttpServiceSet): Route {
  const { host, health, kvConnect } = services;
  const gateway = new Router(services);
  const serve = async (router: typeof kvConnect, path: string, request: Request) => {
    try {
      // Waits as long as a read waits for a leader, and fails as that read does.
      if (!host.isReady) {
        await Promise.race([host.ready, health.linearize({ signal: request.signal })]);
        // A restored cluster first skips the old cluster's revisions.
        if (host.awaitsResume) await host.ready;
      }
      return await router.route(path, request);
    } catch (thrown) {
      // A client may abort its request with any reason.
      const { aborted, reason } = request.signal;
      if (aborted && thrown === reason) return errorResponse(rpcError("canceled"));
      return errorResponse(reported(thrown, path, services.onInternalError));
    }
  };
  return (path, request) => {
    if (path.startsWith("/v3")) return serve(gateway, path, request);
    return path.startsWith(DATABASES_PATH) ? serve(kvConnect, path, request) : null;
  };
}

/** `/health`, `/livez`, `/readyz`, `/version` and `/metrics`. */
export function probeRoutes({ host, health, metrics }: HttpServiceSet): Route {
  const probes = new Probes(health, host.clock, metrics);
  return (path, request) => probes.respond(path, request);
}

/** Accepts a WebSocket upgrade, or returns null if the request is not one. */
export type Upgrade = (request: Request) => UpgradedRequest | null;

/** Kvorum's binary protocol at `/kvorum/v1`. */
export function socketRoutes(upgrade: Upgrade): Protocol<unknown> {
  return (_services, sockets) => (path, request) => {
    if (path !== MULTIPLEX_PATH) return null;
    const { rejection } = sockets;
    if (rejection !== null) {
      return new Response(`Not accepting connections: ${rejection}.\n`, {
        status: STATUS_CODE.ServiceUnavailable,
      });
    }
    // Deno forbids reading a request's headers after the upgrade.
    const remote = { ...remoteOf(request), certificateName: directCertificateName(request) };
    const taken = upgrade(request);
    if (taken === null) {
      return new Response("Clients connect here by WebSocket.\n", {
        status: STATUS_CODE.UpgradeRequired,
      });
    }
    const channel = "channel" in taken ? taken.channel : new AcceptedWebSocket(taken.socket);
    sockets.attach(channel, Login.Anonymous, remote);
    return taken.response;
  };
}
