import type { Socket } from "node:net";

/** Up to this size head and body are written as one string, without a buffer. Size: that of Node's own stack buffer. */
export const MAX_TEXT_BYTES = 16 * 1024;

/** Fits the bytes of one read, with a head before them. */
const BUFFER_BYTES = 128 * 1024;

/** Reused as soon as the kernel has taken its bytes, which is usually at once. */
let spare: Buffer | undefined;

/**
 * Writes a head and borrowed bytes with one system call.
 *
 * @param head one character per byte; may be empty.
 * @param part is copied if it cannot be sent at once.
 */
export function writeLent(socket: Socket, head: string, part: Buffer): void {
  if (part.length <= MAX_TEXT_BYTES) {
    socket.write(part.length === 0 ? head : head + part.toString("latin1"), "latin1");
    return;
  }
  const size = head.length + part.length;
  // Behind other bytes it would wait in a queue, and hold the whole buffer.
  const fits = size <= BUFFER_BYTES && socket.writableLength === 0;
  const buffer = fits ? (spare ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)) : undefined;
  const bytes = buffer?.subarray(0, size) ?? Buffer.allocUnsafeSlow(size);
  bytes.write(head, "latin1");
  part.copy(bytes, head.length);
  const isFree = writeOut(socket, bytes);
  if (fits) spare = isFree ? buffer : undefined;
}

/** @returns whether the bytes may be overwritten at once, because the kernel or TLS has copied them. */
export function writeOut(socket: Socket, bytes: Buffer): boolean {
  // TLS encrypts within the call unless the write is queued, but reports its end only in the next turn of the event loop.
  const isEncryptedNow =
    "encrypted" in socket && socket.writableLength === 0 && socket.writableCorked === 0;
  socket.write(bytes);
  return isEncryptedNow || socket.writableLength === 0;
}

/**
 * Whether to wait for `drain` before writing more. The result of `write` does not tell: it is `false` for every
 * large piece, even if the kernel took all of it.
 */
export function isFull(socket: Socket): boolean {
  const { writableLength, writableHighWaterMark } = socket;
  if (writableLength < writableHighWaterMark) return false;
  // TLS counts its last write until the next turn of the event loop.
  return !("encrypted" in socket) || writableLength >= writableHighWaterMark + BUFFER_BYTES;
}
