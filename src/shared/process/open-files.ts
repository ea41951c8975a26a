/** Keeps a reserve of file descriptors for probes, state files and the admin port. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import type { Log } from "../log/log.ts";

/**
 * The share of the descriptor limit that each kind of connection must leave free. Accepted connections leave more, so
 * that dialling still works.
 */
const RESERVE = { accepted: 1 / 8, dialled: 1 / 16 } as const;

/** The number of reserved file descriptors grows with the descriptor limit only up to this limit. */
const MAX_SCALED_LIMIT = 4_096;

/** How long the descriptor limit is cached. `prlimit` can change the limit of a running process. */
const LIMIT_KEPT_MS = 1_000;

const WARNING_INTERVAL_MS = 60_000;

const SHORTAGE = "this process has too many open files";

const NEVER = Number.NEGATIVE_INFINITY;

let reserve: { readonly log: Log; warnedAtMs: number; refused: number } | undefined;
const known = { limit: 0, atMs: NEVER };

/** Keeps some file descriptors free. Only for Weir's own programs, because a library does not own its process. */
export function reserveOpenFiles(log: Log): void {
  reserve ??= { log, warnedAtMs: NEVER, refused: 0 };
}

/**
 * Closes a new connection with an EMFILE error if it uses a reserved file descriptor. The system always assigns the
 * lowest free descriptor, so the highest ones are reserved, and open files need not be counted.
 * @returns whether the connection was closed
 */
export function closeIfLowOnFiles(
  socket: Socket & { readonly _handle?: { readonly fd?: number } | null },
  kind: keyof typeof RESERVE,
): boolean {
  if (reserve === undefined) return false;
  const nowMs = performance.now();
  const limit = nowMs - known.atMs < LIMIT_KEPT_MS ? known.limit : openFilesLimit();
  const usable = limit - Math.min(limit, MAX_SCALED_LIMIT) * RESERVE[kind];
  if (limit === 0 || (socket._handle?.fd ?? -1) < usable) return false;
  socket.on("error", () => undefined);
  socket.destroy(Object.assign(new Error(SHORTAGE), { code: "EMFILE" }));
  reserve.refused++;
  if (nowMs - reserve.warnedAtMs >= WARNING_INTERVAL_MS) {
    reserve.warnedAtMs = nowMs;
    const message = `refusing connections, because ${SHORTAGE}; raise the limit (ulimit -n; systemd: LimitNOFILE)`;
    reserve.log.warn({ limit, refused: reserve.refused }, message);
  }
  return true;
}

/** Returns an explanation if the error code means that no file descriptor was left. */
export function explainFileShortage(code: string): string | undefined {
  if (code === "ENFILE") return "this machine has too many open files";
  return code === "EMFILE" ? SHORTAGE : undefined;
}

/** @returns 0 where there is no /proc. */
export function countOpenFiles(): number {
  try {
    // Since Linux 6.2, the directory's size is the count, which is fast and needs no descriptor.
    return statSync("/proc/self/fd").size || readdirSync("/proc/self/fd").length;
  } catch {
    return 0;
  }
}

/** The soft limit of this process. @returns 0 when unknown or without limit. */
export function openFilesLimit(): number {
  known.atMs = performance.now();
  try {
    const limits = readFileSync("/proc/self/limits", "utf8");
    known.limit = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? 0);
  } catch {
    // Reading the limit needs a descriptor too, so keep the last known value.
  }
  return known.limit;
}
