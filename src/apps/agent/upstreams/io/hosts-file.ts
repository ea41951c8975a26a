import { spawnSync } from "node:child_process";
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readOrEmpty } from "../../../../shared/files/text-file.ts";
import { errorText } from "../../../../shared/network/error-text.ts";

const HOSTS = "/etc/hosts";

/** Binding a port below the number in this file requires a Linux capability. */
const FIRST_FREE_PORT = "/proc/sys/net/ipv4/ip_unprivileged_port_start";
const DEFAULT_FIRST_FREE_PORT = 1_024;

const MOUNT = `mount --bind "$1" ${HOSTS} && shift && exec "$@"`;

/** The first address of each name in the machine's hosts file. */
export function readSystemHosts(): Map<string, string> {
  const hosts = new Map<string, string>();
  for (const line of readOrEmpty(HOSTS).split("\n")) {
    const [address = "", ...names] = line.replace(/#.*/, "").trim().toLowerCase().split(/\s+/);
    for (const name of names) if (!hosts.has(name)) hosts.set(name, address);
  }
  return hosts;
}

/** Returns the machine's hosts file with `entries` added, replacing any other mapping of their names. */
export function renderHostsFile(entries: ReadonlyMap<string, readonly string[]>): string {
  const own = new Set([...entries.values()].flat());
  const others = readOrEmpty(HOSTS)
    .split("\n")
    .map((line) =>
      line
        .replace(/#.*/, "")
        .trim()
        .split(/\s+/)
        .filter((word) => !own.has(word.toLowerCase())),
    )
    .filter((words) => words.length > 1);
  // glibc treats a name with a trailing dot as a different name, and would query DNS for it.
  const rooted = Array.from(entries, ([address, names]) => [
    address,
    ...names.map((name) => `${name}.`),
  ]);
  return [...entries, ...rooted, ...others].map((words) => `${words.flat().join(" ")}\n`).join("");
}

/** Writes a hosts file that every user can read under any umask, because the application may run as another user. */
export function writeHosts(path: string, entries: ReadonlyMap<string, readonly string[]>): void {
  overwrite(path, Buffer.from(renderHostsFile(entries)));
  chmodSync(path, 0o644);
}

/** Returns a function that restores the file to its current content, or deletes the file if it does not exist now. */
export function createFileRestorer(path: string): () => void {
  const content = existsSync(path) ? readFileSync(path) : undefined;
  return () => (content ? overwrite(path, content) : rmSync(path, { force: true }));
}

/** Overwrites the file, because a bind mount does not follow a rename. Truncates last, so the file is never empty. */
function overwrite(path: string, content: Buffer): void {
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT);
  try {
    const padded = Buffer.alloc(Math.max(content.length, fstatSync(file).size), "\n");
    content.copy(padded);
    writeFileSync(file, padded);
    ftruncateSync(file, content.length);
  } finally {
    closeSync(file);
  }
}

export interface PrivateHostsFile {
  /** Returns the arguments to put before the program's command. The program keeps its pid, user and environment. */
  prefix(env: Readonly<Record<string, string | undefined>>): string[];
  /** Deletes the hosts file. Must not be called before the program has exited. */
  remove(): void;
}

/**
 * Creates a private hosts file and tests it with a lookup: containers may forbid the mount, and a name service cache
 * ignores it.
 * @param ownPorts the ports on which the program must still be able to listen
 * @returns the hosts file, or the reason why it does not work
 */
export function createPrivateHostsFile(
  entries: ReadonlyMap<string, readonly string[]>,
  ownPorts: readonly number[] = [],
): PrivateHostsFile | string {
  let folder = "";
  const remove = (): void => void (folder && rmSync(folder, { recursive: true, force: true }));
  try {
    checkPorts(ownPorts);
    folder = mkdtempSync(join(tmpdir(), "weir-hosts-"));
    const file = join(folder, "hosts");
    writeHosts(file, entries);
    const wrapper = wrapperFor(file);
    checkLookup(wrapper, entries);
    return { prefix: (env) => [...wrapper, ...keptVariables(env)], remove };
  } catch (error) {
    remove();
    return errorText(error);
  }
}

/** Root runs without a user namespace, because nginx and PostgreSQL cannot switch users inside one. */
function wrapperFor(file: string): string[] {
  const mount = ["--mount", "--propagation", "slave", "sh", "-c", MOUNT, "weir", file];
  if (process.getuid?.() === 0) return ["unshare", ...mount];
  const dropping = ["setpriv", "--inh-caps=-all", "--ambient-caps=-all"];
  return ["unshare", "--map-current-user", "--keep-caps", ...mount, ...dropping];
}

/** Rejects privileged ports, because a process in a user namespace cannot bind them on the host network. */
function checkPorts(ports: readonly number[]): void {
  if (process.getuid?.() === 0) return;
  const firstFree = existsSync(FIRST_FREE_PORT)
    ? Number(readFileSync(FIRST_FREE_PORT, "utf8"))
    : DEFAULT_FIRST_FREE_PORT;
  const low = ports.find((port) => port < firstFree);
  if (low !== undefined)
    throw new Error(`that takes a user namespace, in which it could not listen on port ${low}`);
}

function checkLookup(
  [program = "", ...args]: readonly string[],
  entries: ReadonlyMap<string, readonly string[]>,
): void {
  const [[address, [name = ""]] = ["", []]] = entries;
  const lookup = "dns.lookup(process.argv[1], 4, (_, address) => console.log(address))";
  const { stdout, stderr, error } = spawnSync(
    program,
    [...args, process.execPath, "-e", lookup, name],
    { encoding: "utf8" },
  );
  if (error !== undefined) throw error;
  if (stdout.trim() !== address)
    throw new Error(stderr.trim().split("\n")[0] || "lookups ignore that file");
}

/** Returns assignments for environment variables whose names have dots or hyphens, because some shells drop those. */
function keptVariables(env: Readonly<Record<string, string | undefined>>): string[] {
  const odd = Object.entries(env).filter(([name]) => !/^[A-Za-z_]\w*$/.test(name));
  return odd.length === 0 ? [] : ["env", "--", ...odd.map(([name, value]) => `${name}=${value}`)];
}
