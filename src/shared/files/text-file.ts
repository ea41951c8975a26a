import { closeSync, openSync, readFileSync, readSync } from "node:fs";

const PIECE_BYTES = 64 * 1024;
const RETRY_MS = 5;

/**
 * Reads a user-supplied file up to a size limit, because the path may be a wrong file, a device or a pipe.
 * @param path 0 for standard input
 * @param maxMib the default is larger than any settings file, certificate bundle or token list
 * @throws Error from `node:fs`, or an error that states the limit.
 */
export function readTextFile(path: string | 0, maxMib = 1): string {
  const file = path === 0 ? 0 : openSync(path, "r");
  try {
    const pieces: Buffer[] = [];
    for (let size = 0; size <= maxMib * 2 ** 20;) {
      const piece = Buffer.allocUnsafe(PIECE_BYTES);
      const length = readWaiting(file, piece);
      if (length === 0) return decodeTextFile(Buffer.concat(pieces));
      pieces.push(Buffer.copyBytesFrom(piece, 0, length));
      size += length;
    }
    throw new RangeError(`it is larger than ${maxMib} MiB`);
  } finally {
    if (path !== 0) closeSync(file);
  }
}

/** Reads a file that may be missing or unreadable, as those in /proc and /etc are on some systems. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/**
 * Decodes UTF-8, or the UTF-16 that Windows PowerShell redirects. Without a byte order mark, a zero byte in the first
 * character indicates UTF-16. Source: YAML 1.2, 5.2.
 */
function decodeTextFile(bytes: Buffer): string {
  const start = bytes.toString("hex", 0, 4);
  if (/^(0000(feff|00..)|(fffe|..00)0000)$/.test(start) && start !== "00000000")
    throw new Error("it is encoded as UTF-32; save it as UTF-8");
  const isLittle = /^(fffe|(?!00)..00)/.test(start);
  if (!isLittle && !/^(feff|00(?!00)..)/.test(start)) return bytes.toString();
  if (bytes.length % 2 === 1) throw new Error("it begins as UTF-16, but ends within a character");
  return (isLittle ? bytes : bytes.swap16()).toString("utf16le").replace(/^\uFEFF/, "");
}

/** Reads and retries on EAGAIN, because Node makes a pipe on standard input non-blocking. */
function readWaiting(file: number, piece: Buffer): number {
  for (;;) {
    try {
      return readSync(file, piece);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}
