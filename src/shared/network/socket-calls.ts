/** Calls Linux's socket functions through the C library, because Node has no interface for them. */
import type { Socket } from "node:net";
import { withoutWarnings } from "../process/without-warnings.ts";

// Linux's values on every architecture that Node supports.
export const IPPROTO_TCP = 6;
const TCP_INFO = 11;

/** Positions in `struct tcp_info`, in units of 32 bits. */
const INDEX = { resent: 25, sent: 34, dataReceived: 38, dataSent: 39, duplicates: 54 };

/** The numbers of segments since a connection began. `sent` and `dataSent` include the resent segments. */
export interface SegmentCounts {
  readonly sent: number;
  readonly dataSent: number;
  readonly dataReceived: number;
  readonly resent: number;
  /** The resent segments of which the peer has said that it received them twice. Old kernels do not tell. */
  readonly duplicates: number | undefined;
}

interface TcpHandle {
  /** Negative until the socket is bound or connected. */
  readonly fd: number;
  open(fd: number): number;
}

let library: ReturnType<typeof loadLibrary> | undefined;

function loadLibrary() {
  if (process.platform !== "linux") return null;
  try {
    const { dlopen } = withoutWarnings(() => process.getBuiltinModule("node:ffi"));
    return dlopen(null, {
      socket: { arguments: ["int32", "int32", "int32"], return: "int32" },
      setsockopt: { arguments: ["int32", "int32", "int32", "pointer", "uint32"], return: "int32" },
      getsockopt: { arguments: ["int32", "int32", "int32", "pointer", "pointer"], return: "int32" },
    });
  } catch {
    // Node was built or started without FFI, or its permission model forbids it.
    return null;
  }
}

/** Loads the functions on first use. @returns `undefined` where they are unavailable */
export function socketCalls(): NonNullable<typeof library>["functions"] | undefined {
  if (library === undefined) library = loadLibrary();
  return library?.functions;
}

export function handleOf(socket: Socket): TcpHandle | null {
  return Reflect.get(socket, "_handle");
}

/** @returns `undefined` if the socket is closed, or the system does not tell */
export function segmentCountsOf(socket: Socket): SegmentCounts | undefined {
  const fd = handleOf(socket)?.fd ?? -1;
  const info = new Uint32Array(INDEX.duplicates + 1);
  const length = Uint32Array.of(info.byteLength);
  if (fd < 0 || socketCalls()?.getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, length) !== 0)
    return undefined;
  return {
    sent: info[INDEX.sent] ?? 0,
    dataSent: info[INDEX.dataSent] ?? 0,
    dataReceived: info[INDEX.dataReceived] ?? 0,
    resent: info[INDEX.resent] ?? 0,
    duplicates: length[0] === info.byteLength ? info[INDEX.duplicates] : undefined,
  };
}
