/**
 * A Raft member inside your own program, on Web APIs alone. It serves the requests and sockets that
 * the program passes in, and its in-process client needs no network.
 *
 * @module
 */
export * from "./client.ts";
export * from "../host/embedded/mod.ts";
