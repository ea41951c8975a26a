import { readdir, readFile, readlink, stat } from "node:fs/promises";
import { uptime } from "node:os";
import { listenersAt } from "../network/listening-addresses.ts";

/** The unit of the start times in /proc, which is the same on all supported systems. */
const TICK_MS = 10;

/** A server opens its ports before its connections, so they have low descriptors. */
const MAX_DESCRIPTORS = 256;

/**
 * Returns the age of the process that listens at a TCP port of this machine, or an upper bound. If the descriptors of another user
 * are hidden, that is the age of the user's oldest process. If the processes are hidden too, it is the machine's uptime.
 * @returns `undefined` if nothing listens there, and on systems other than Linux
 */
export async function listenerAgeMs(port: number): Promise<number | undefined> {
  const listeners = await listenersAt(port);
  if (listeners.length === 0) return undefined;
  const sockets = new Set(listeners.map(({ inode }) => `socket:[${inode}]`));
  const [holders, hidden]: [number[], number[]] = [[], []];
  for (const pid of (await readdir("/proc").catch(() => [])).filter((name) => /^\d+$/.test(name))) {
    try {
      const { uid } = await stat(`/proc/${pid}`);
      if (!listeners.some((one) => one.uid === uid)) continue;
      const holds = await holdsAny(pid, sockets).catch(() => undefined);
      if (holds !== false) (holds ? holders : hidden).push(await startedAfterBootMs(pid));
    } catch {
      // The process has exited.
    }
  }
  const starts = holders.length > 0 ? holders : hidden;
  return Math.max(0, uptime() * 1_000 - (starts.length > 0 ? Math.min(...starts) : 0));
}

async function holdsAny(pid: string, sockets: ReadonlySet<string>): Promise<boolean> {
  const descriptors = (await readdir(`/proc/${pid}/fd`)).filter(
    (fd) => Number(fd) < MAX_DESCRIPTORS,
  );
  const links = descriptors.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => ""));
  return (await Promise.all(links)).some((link) => sockets.has(link));
}

/** Source: proc_pid_stat(5), field 22. The name before it may contain spaces and parentheses. */
async function startedAfterBootMs(pid: string): Promise<number> {
  const text = await readFile(`/proc/${pid}/stat`, "utf8");
  return TICK_MS * Number(text.slice(text.lastIndexOf(")") + 2).split(" ")[19]);
}
