import type { KvorumClient } from "@kvorum/kvorum";

/** Counts a client's streams: those that it has opened, and those that it has not yet cancelled. */
export function countStreams({ transport }: KvorumClient): { opened: number; open: Set<object> } {
  const streams = { opened: 0, open: new Set<object>() };
  const open = transport.open.bind(transport);
  transport.open = (...args) => {
    const stream = open(...args);
    const cancel = stream.cancel.bind(stream);
    streams.opened++;
    streams.open.add(stream);
    stream.cancel = () => {
      streams.open.delete(stream);
      cancel();
    };
    return stream;
  };
  return streams;
}
