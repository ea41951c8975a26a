import type { Socket } from "node:net";
import { startPeerTimeout } from "../core/peer-timeout.ts";
import { systemClock } from "../timing/system-clock.ts";
import { confirmRelay, RELAY_GREETING } from "./relay-greeting.ts";

export interface TlsDetectionOptions {
  /**
   * For server-first protocols: a client that is silent for this long is treated as plaintext. Called for each
   * connection. Default: silent clients are closed after a timeout.
   */
  readonly silenceMs?: () => number | undefined;
  /** If set, the port terminates only TLS handshakes that offer this ALPN protocol, so applications can use their own. */
  readonly requiredProtocol?: string;
  /** See `ListenOptions.acceptsRelay`. */
  readonly acceptsRelay?: boolean;
}

/**
 * The wait for a client's first bytes. It equals the HTTP idle timeout, because pools and browsers connect before they
 * have a request.
 */
const MAX_SILENCE_MS = 75_000;

/** A TLS record starts with its type, major version, minor version and length. Source: RFC 8446, 5.1. */
const HANDSHAKE = 22;
const MAJOR_VERSION = 3;
const RECORD_HEAD_BYTES = 5;

/**
 * Detects TLS from a connection's first bytes, and leaves the bytes unread and the socket paused. A connection that
 * ends without data, such as a probe, is closed.
 */
export function detectTls(
  socket: Socket,
  { silenceMs, requiredProtocol, acceptsRelay }: TlsDetectionOptions,
  detected: (isTls: boolean) => void,
): void {
  let bytes: Buffer = Buffer.alloc(0);
  const settle = (isTls: boolean): void => {
    stop();
    socket.off("data", received).off("close", stop).pause();
    if (bytes.length > 0) socket.unshift(bytes);
    detected(isTls);
  };
  const received = (piece: Buffer): void => {
    bytes = bytes.length === 0 ? piece : Buffer.concat([bytes, piece]);
    if (acceptsRelay && bytes.equals(RELAY_GREETING.subarray(0, bytes.length))) {
      if (bytes.length < RELAY_GREETING.length) return;
      bytes = Buffer.alloc(0);
      confirmRelay(socket);
      settle(true);
      return;
    }
    const isTls = startsHandshake(bytes, requiredProtocol);
    if (isTls !== undefined) settle(isTls);
  };
  const stop = (): void => {
    cancelTimeout();
  };
  const plaintextAfterMs = silenceMs?.();
  const expire = (): void => {
    if (plaintextAfterMs === undefined) socket.destroy();
    else settle(false);
  };
  const cancelTimeout = startPeerTimeout(systemClock, plaintextAfterMs ?? MAX_SILENCE_MS, expire);
  socket.on("data", received).once("close", stop);
}

/** @returns `undefined` if more bytes are needed to decide */
function startsHandshake(bytes: Buffer, protocol: string | undefined): boolean | undefined {
  if (bytes[0] !== HANDSHAKE) return false;
  if (protocol === undefined) return true;
  if (bytes.length > 1 && bytes[1] !== MAJOR_VERSION) return false;
  // ALPN prefixes each protocol name with its length.
  if (bytes.includes(String.fromCharCode(protocol.length) + protocol, 0, "latin1")) return true;
  if (bytes.length < RECORD_HEAD_BYTES) return undefined;
  return bytes.length < RECORD_HEAD_BYTES + bytes.readUInt16BE(3) ? undefined : false;
}
