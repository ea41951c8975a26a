import type { Http2Session } from "node:http2";
import { http2StreamOf } from "./unread-answers.ts";

export interface PeerEnd {
  /** True if the peer reset the stream or closed its connection, as on process exit. False if the connection broke. */
  readonly isDeliberate: boolean;
}

/** Whether the peer has closed each connection. A connection's streams share the entry, to limit socket listeners. */
const connections = new WeakMap<Http2Session, { isClosedByPeer: boolean }>();

export function watchPeerEnd(call: object): PeerEnd {
  const session = http2StreamOf(call)?.session;
  if (session === undefined) return { isDeliberate: false };
  const known = connections.get(session);
  const connection = known ?? { isClosedByPeer: false };
  if (known === undefined) {
    connections.set(session, connection);
    session.socket.once("end", () => {
      connection.isClosedByPeer = true;
    });
  }
  return {
    get isDeliberate() {
      return connection.isClosedByPeer || !session.destroyed;
    },
  };
}

/**
 * Calls `task` after all frames that the peer has queued have arrived. Node cancels a call by half-closing its stream,
 * and resets the stream a moment later. The reply to one PING can arrive before that reset, but the reply to a second
 * cannot.
 */
export function afterQueuedFrames(call: object, task: () => void, pings = 2): void {
  const session = http2StreamOf(call)?.session;
  if (pings === 0 || session === undefined || session.destroyed) setImmediate(task);
  else session.ping(() => afterQueuedFrames(call, task, pings - 1));
}
