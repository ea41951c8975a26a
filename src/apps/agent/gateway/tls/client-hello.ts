import type { Socket } from "node:net";
import { startPeerTimeout } from "../../../../shared/core/peer-timeout.ts";
import { systemClock } from "../../../../shared/timing/system-clock.ts";

/** Source of all layouts: RFC 8446, 4.1.2 and 5.1, and RFC 6066, 3. */
const HANDSHAKE_RECORD = 22;
const RECORD_HEAD_BYTES = 5;
const MESSAGE_HEAD_BYTES = 4;
const VERSION_AND_RANDOM_BYTES = 34;
const SERVER_NAME = 0;

/** The size limit. A ClientHello is usually 2 KB in one record; anti-censorship tools split it into a few records. */
const MAX_HELLO_BYTES = 64 * 1_024;
const MAX_RECORDS = 64;

/**
 * Extracts the server name (SNI) from the first bytes of a TLS connection. Validation is left to the handshake.
 * @returns the name in lower case, `""` if there is none, or the total number of bytes to wait for
 */
export function parseServerName(bytes: Buffer): string | number {
  const fragments: Buffer[] = [];
  for (let at = 0; fragments.length < MAX_RECORDS && at < MAX_HELLO_BYTES;) {
    if (at < bytes.length && bytes[at] !== HANDSHAKE_RECORD) return "";
    const start = at + RECORD_HEAD_BYTES;
    if (bytes.length < start) return start;
    at = start + bytes.readUInt16BE(start - 2);
    if (bytes.length < at) return at;
    fragments.push(bytes.subarray(start, at));
    const message = Buffer.concat(fragments);
    const hello = vector(message.subarray(1), MESSAGE_HEAD_BYTES - 1);
    if (hello !== undefined) return nameInHello(hello.content);
  }
  return "";
}

function nameInHello(hello: Buffer): string {
  const sessionId = vector(hello.subarray(VERSION_AND_RANDOM_BYTES), 1);
  const compression = vector(vector(sessionId?.rest, 2)?.rest, 1);
  let extensions = vector(compression?.rest, 2)?.content;
  while (extensions !== undefined) {
    const extension = vector(extensions.subarray(2), 2);
    if (extension !== undefined && extensions.readUInt16BE(0) === SERVER_NAME) {
      const name = vector(vector(extension.content, 2)?.content.subarray(1), 2);
      return name?.content.toString("latin1").toLowerCase() ?? "";
    }
    extensions = extension?.rest;
  }
  return "";
}

/** Reads a length-prefixed TLS vector. Returns `undefined` if the vector is incomplete. */
function vector(bytes: Buffer | undefined, lengthBytes: number) {
  if (bytes === undefined || bytes.length < lengthBytes) return undefined;
  const end = lengthBytes + bytes.readUIntBE(0, lengthBytes);
  if (bytes.length < end) return undefined;
  return { content: bytes.subarray(lengthBytes, end), rest: bytes.subarray(end) };
}

/**
 * Waits for the server name (SNI) in the ClientHello. Leaves the bytes unread and the socket paused.
 * @param timeoutMs the connection is closed after this time
 */
export function awaitServerName(
  socket: Socket,
  timeoutMs: number,
  named: (name: string) => void,
): void {
  const pieces: Buffer[] = [];
  let [size, wanted] = [0, 1];
  const received = (piece: Buffer): void => {
    pieces.push(piece);
    size += piece.length;
    if (size < wanted) return;
    const bytes = Buffer.concat(pieces);
    const name = parseServerName(bytes);
    if (typeof name === "number") {
      wanted = name;
      return;
    }
    stop();
    socket.off("data", received).off("close", stop).pause().unshift(bytes);
    pieces.length = 0;
    named(name);
  };
  const stop = startPeerTimeout(systemClock, timeoutMs, () => socket.destroy());
  socket.on("data", received).once("close", stop).resume();
}
