/** The file descriptors of this process. Connections leave some free, for probes, state files and the admin port. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import type { Log } from "../ports/log.ts";

/** The part of the limit that each kind of connection leaves free. Accepted ones leave room for those to endpoints. */
const RESERVE = { accepted: 1 / 8, dialled: 1 / 16 } as const;

/** A higher limit gets no larger reserve. */
const MAX_SCALED_LIMIT = 4_096;

/** `prlimit` changes the limit of a running process. */
const LIMIT_KEPT_MS = 1_000;

const WARNING_INTERVAL_MS = 60_000;

const SHORTAGE = "this process has too many open files";

const NEVER = Number.NEGATIVE_INFINITY;

let reserve: { readonly log: Log; warnedAtMs: number; refused: number } | undefined;
const known = { limit: 0, atMs: NEVER };

/** Turns the reserve on. It is for Weir's own programs: a library does not own its process. */
export function reserveOpenFiles(log: Log): void {
  reserve ??= { log, warnedAtMs: NEVER, refused: 0 };
}

/**
 * Closes a new connection that took a descriptor of the reserve, with an EMFILE error. The system hands out the lowest
 * free number, so the reserve is the highest ones, and nothing has to be counted.
 *
 * @returns whether it did
 */
export function closeIfInReserve(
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

/** @param code of an error. @returns the cause, if it is that no descriptor was left */
export function fileShortage(code: string): string | undefined {
  if (code === "ENFILE") return "this machine has too many open files";
  return code === "EMFILE" ? SHORTAGE : undefined;
}

/** @returns 0 where there is no /proc. */
export function countOpenFiles(): number {
  try {
    // Since Linux 6.2 the size is the count, which takes no descriptor and no time.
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
    // Reading it takes a descriptor too.
  }
  return known.limit;
}
