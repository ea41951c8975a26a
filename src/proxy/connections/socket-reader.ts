import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { MuxStream } from "../mux/mux-stream.ts";
import { TlsRecordBatcher } from "./record-gatherer.ts";
import { SharedBuffer } from "./shared-buffer.ts";

/** Large enough for a 64 KiB body plus HTTP headers. */
export const READ_BUFFER_BYTES = 112 * 1024;

/** Shared by all clients, because bytes are forwarded before the next read. */
const READ_BUFFER = new SharedBuffer(READ_BUFFER_BYTES);

/** Node's internal symbols for the `onread` option, which has no public API for accepted sockets. */
const [BUFFER, CALLBACK] = ["kBuffer", "kBufferCb"].map((name) =>
  Object.getOwnPropertySymbols(new Socket()).find(({ description }) => description === name),
);

type Internals = Socket &
  Record<symbol, unknown> & { readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null };

/**
 * Reads a client's connection into a shared buffer where possible, which avoids an allocation per read.
 * @param received gets bytes that may be overwritten after the call.
 * @returns a function that stops reading and leaves the socket to `data` listeners.
 */
export function readBorrowedBytes(socket: Socket, received: (bytes: Buffer) => void): () => void {
  let reader: typeof received | undefined = received;
  const direct = (bytes: Buffer): boolean => {
    if (reader === undefined || !socket.readableFlowing || socket.readableLength > 0)
      return socket.push(Buffer.from(bytes));
    reader(bytes);
    return true;
  };
  if (socket instanceof MuxStream) socket.onBytes = direct;
  else useSharedBuffer(socket as Internals, direct);
  socket.on("data", received);
  return () => {
    reader = undefined;
    socket.off("data", received);
  };
}

/**
 * Reads one side of a TCP tunnel until it closes. TLS records that arrive together are passed on together.
 * @param received gets bytes that are valid only during the call, and returns `false` to pause the socket
 */
export function readTunnelBytes(socket: Socket, received: (bytes: Buffer) => boolean): void {
  // Stop reading entirely. Read-ahead would copy a third of a bulk transfer into new buffers, causing full GCs.
  const pause = (): void => void Socket.prototype.pause.call(socket);
  if (!("encrypted" in socket))
    return void readBorrowedBytes(socket, (bytes) => received(bytes) || pause());
  const records = new TlsRecordBatcher(received, pause);
  readBorrowedBytes(socket, (bytes) => records.add(bytes) || pause());
  for (const event of ["end", "error", "close"])
    socket.prependListener(event, () => records.flush());
}

function useSharedBuffer(socket: Internals, direct: (bytes: Buffer) => boolean): void {
  if (BUFFER === undefined || CALLBACK === undefined || !socket._handle?.useUserBuffer) return;
  if (socket[BUFFER] === null) socket._handle.useUserBuffer(READ_BUFFER.whole);
  socket[BUFFER] = READ_BUFFER.whole;
  socket[CALLBACK] = (length: number) => direct(READ_BUFFER.first(length));
  // Use Duplex's `pause`. With `onread`, the socket's own `pause` stops all reads and would miss a disconnect.
  (socket as Duplex).pause = Duplex.prototype.pause;
}
