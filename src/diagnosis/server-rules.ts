import type { ProcessState } from "../api/server.ts";
import { formatDuration } from "../core/model/duration-text.ts";
import { withoutPort } from "../core/model/host-port.ts";
import { isThisMachine } from "../core/model/loopback.ts";
import type { ServerState } from "../ports/control-plane-api.ts";
import type { MeshFacts } from "./facts.ts";
import { type Found, NEAR_LIMIT, onlyIf, type Rule, weir } from "./rule.ts";

const HEAP_ERROR = 0.95;

/** People notice it, and heartbeats are delayed by it. */
const LAG_WARNING_MS = 200;

/** A third of the shortest lease: sessions begin to look silent. */
const LAG_ERROR_MS = 1_000;

const GIB = 2 ** 30;
const MIB = 2 ** 20;

/** Less than a tenth free is a problem only when it is also little in absolute terms. */
const DISK_WARNING_SHARE = 0.1;
const DISK_WARNING_BYTES = 5 * GIB;

/** About a snapshot of 100,000 instances. */
const DISK_ERROR_BYTES = 64 * MIB;

/** Enough for a medium fleet: each agent holds one or two streams. Node raises the soft limit to the hard one at start. */
const LOW_OPEN_FILES = 8_192;

type ServerCheck = (server: ServerState, facts: MeshFacts) => Found[] | undefined;

function ofServer(find: ServerCheck): Rule["find"] {
  return (facts) => facts.server && find(facts.server, facts);
}

function ofProcess(find: (process: ProcessState, server: ServerState) => Found[]): Rule["find"] {
  return ofServer((server) => server.process && find(server.process, server));
}

const inMib = (bytes: number): string =>
  bytes >= GIB ? `${(bytes / GIB).toFixed(1)} GiB` : `${Math.round(bytes / MIB)} MiB`;

const inPercent = (part: number, whole: number): string =>
  `${Math.round((part / Math.max(1, whole)) * 100)} %`;

export const SERVER_RULES: readonly Rule[] = [
  {
    id: "server-unsettled",
    severity: "warning",
    title: "The control plane has not heard from all instances and replicas since its start",
    why: "Until it has settled, agents remove only endpoints with a known cause, and no drain is SAFE.",
    alarm: { forMs: 300_000, isOwn: true },
    find: ofServer(({ isSettled, uptimeMs, replicaId }, facts) =>
      onlyIf(!isSettled, () => ({
        subject: `server ${replicaId}`,
        what: `It has been up for ${formatDuration(uptimeMs)} and has not settled yet.`,
        fix: `${weir(facts, "check --wait 60s")}    # it settles by itself, after --settle-after or its longest restored lease; if not, weir members shows which replica's records are missing`,
      })),
    ),
  },
  {
    id: "server-draining",
    severity: "error",
    title: "The control plane is shutting down",
    why: "It disconnects its agents and clients and refuses new ones; without another replica, no instance can register.",
    find: ofServer(({ isDraining, replicaId }, { target }) =>
      onlyIf(isDraining, () => ({
        subject: `server ${replicaId}`,
        what: "It is shutting down.",
        fix: `weir server --listen ${target.address}    # start it again once it has stopped`,
      })),
    ),
  },
  {
    id: "server-degraded",
    severity: "error",
    title: "A part of the control plane does not work, for example its journal or snapshot",
    why: "It keeps serving, but without the data of a damaged file. Data that it cannot write is lost at the next restart, and drains and deregistrations then take effect but return an error.",
    alarm: { forMs: 60_000, isOwn: true },
    find: ofServer((server) =>
      server.degraded
        .filter((what) => !isOfNats(what, server.policyStore))
        .map((what) => ({
          subject: `server ${server.replicaId}`,
          what: `Degraded: ${what}.`,
          fix:
            /set aside/.test(what) || what === server.policyStore?.problem
              ? "weir apply -f FILES    # or weir restore, for what is missing (docs/tasks/operating.md); a restart then ends this finding"
              : `ls -ld ${server.stateDirectory?.path || "STATE_DIR"} && df -h ${server.stateDirectory?.path || "STATE_DIR"}    # make it writable for the server's user, or free disk space`,
        })),
    ),
  },
  {
    id: "limit-near",
    severity: "warning",
    title: "More than 80 % of a limit is used (error: all of it)",
    why: "At the limit, the next registration or connection is refused; during a deploy, that is the new version.",
    find: ofServer(({ usage }, facts) => {
      if (usage.length === 0) return undefined;
      return usage
        .filter(({ used, limit }) => used >= limit * NEAR_LIMIT)
        .map(({ name, used, limit }) => ({
          subject: name,
          // A full table of fences drops its oldest entry and refuses nothing.
          severity: used >= limit && name !== "fences" ? "error" : "warning",
          what: `${used} of ${limit} ${name} are in use (${inPercent(used, limit)}).`,
          fix: weir(facts, LIMIT_FIXES[name] ?? "health"),
        }));
    }),
  },
  {
    id: "no-state-directory",
    severity: "warning",
    title: "Registrations do not survive a restart of the control plane",
    why: "After a restart it starts empty until the instances have registered again, and drains and evictions are forgotten.",
    find: ofServer(({ stateDirectory, replicaId }) => {
      if (stateDirectory === undefined) return undefined;
      return onlyIf(stateDirectory.path === "", () => ({
        subject: `server ${replicaId}`,
        what: "It runs without a state directory.",
        fix: "weir server --state-dir /var/lib/weir",
      }));
    }),
  },
  {
    id: "state-directory-unusable",
    severity: "error",
    title: "The state directory is missing or not writable",
    why: "Drains and deregistrations take effect but return an error, because they cannot be saved; a restart would load an outdated state.",
    find: ofServer(({ stateDirectory }) => {
      if (stateDirectory === undefined || stateDirectory.path === "") return undefined;
      const { path, problem } = stateDirectory;
      return onlyIf(problem !== "", () => ({
        subject: path,
        what: `The state directory ${path} cannot be used: ${problem}.`,
        fix: `mkdir -p ${path} && chmod 700 ${path}    # owned by the user that the server runs as; then restart the server`,
      }));
    }),
  },
  {
    id: "disk-nearly-full",
    severity: "warning",
    title: "The state directory's disk is nearly full",
    why: "A new snapshot needs space beside the old one; on a full disk, drains and deregistrations take effect but return an error, and a restart can undo them.",
    find: ofServer(({ stateDirectory }) => {
      if (stateDirectory === undefined || stateDirectory.totalBytes === 0) return undefined;
      const { path, freeBytes, totalBytes } = stateDirectory;
      const isLow = freeBytes < totalBytes * DISK_WARNING_SHARE && freeBytes < DISK_WARNING_BYTES;
      return onlyIf(isLow || freeBytes < DISK_ERROR_BYTES, () => ({
        subject: path,
        severity: freeBytes < DISK_ERROR_BYTES ? "error" : "warning",
        what: `${inMib(freeBytes)} of ${inMib(totalBytes)} are free on the disk of ${path}.`,
        fix: `du -xh ${path} | sort -h | tail    # free space, or use another disk: weir server --state-dir FOLDER`,
      }));
    }),
  },
  {
    id: "open-files-low",
    severity: "warning",
    title: "The control plane's limit of open files is low, or nearly reached",
    why: "Each agent and each client needs a socket; beyond the limit, connections are refused, typically when all agents reconnect after a restart.",
    find: ofProcess(({ openFiles, openFilesLimit }) => {
      const isNear = openFiles > openFilesLimit * NEAR_LIMIT;
      return onlyIf(openFilesLimit > 0 && (isNear || openFilesLimit < LOW_OPEN_FILES), () => ({
        subject: "open files",
        severity: isNear ? "error" : "warning",
        what: `${openFiles} of at most ${openFilesLimit} files and sockets are open.`,
        fix: "ulimit -n 65536 && weir server    # systemd: LimitNOFILE=65536",
      }));
    }),
  },
  {
    id: "event-loop-lag",
    severity: "warning",
    title: "The control plane's event loop was blocked for more than 200 ms (error: 1 s)",
    why: "Everything is delayed by that time: updates to agents, and the heartbeats that renew leases.",
    find: ofProcess(({ eventLoopLagMs }, { replicaId }) =>
      onlyIf(eventLoopLagMs > LAG_WARNING_MS, () => ({
        subject: `server ${replicaId}`,
        severity: eventLoopLagMs > LAG_ERROR_MS ? "error" : "warning",
        what: `Within the last 20 s, its event loop was blocked for ${formatDuration(eventLoopLagMs)}.`,
        fix: "top -H    # on its machine: make sure that it has a core of its own and does not swap",
      })),
    ),
  },
  {
    id: "heap-near-limit",
    severity: "warning",
    title: "The control plane's heap is nearly full (80 %, error: 95 %)",
    why: "At the limit the process crashes, and all its agents and clients reconnect at once.",
    find: ofProcess(({ heapUsedBytes, heapLimitBytes }, { replicaId }) =>
      onlyIf(heapLimitBytes > 0 && heapUsedBytes > heapLimitBytes * NEAR_LIMIT, () => ({
        subject: `server ${replicaId}`,
        severity: heapUsedBytes > heapLimitBytes * HEAP_ERROR ? "error" : "warning",
        what: `${inMib(heapUsedBytes)} of ${inMib(heapLimitBytes)} of its heap are in use.`,
        fix: `NODE_OPTIONS=--max-old-space-size=${Math.ceil((2 * heapLimitBytes) / MIB)} weir server`,
      })),
    ),
  },
  {
    id: "plaintext-beyond-loopback",
    severity: "warning",
    title: "A port of the control plane speaks plaintext and is open to other machines",
    why: "Anyone with access to the network can read and change where requests go.",
    find: ofServer(({ listeners }) => {
      if (listeners.length === 0) return undefined;
      return listeners
        .filter(({ address, isTls }) => !isTls && !isThisMachine(withoutPort(address)))
        .map(({ name, address }) => ({
          subject: address,
          what: `The ${name} port ${address} speaks plaintext and is not on loopback.`,
          fix:
            name === "admin"
              ? "weir server --admin 127.0.0.1:7401    # or with --tls-cert server.pem --tls-key server.key"
              : "weir server --tls-cert server.pem --tls-key server.key --tls-client-ca ca.pem",
        }));
    }),
  },
];

/** The policy store rules report a store in NATS that cannot be changed, or was replaced. */
function isOfNats(what: string, store: ServerState["policyStore"]): boolean {
  return (
    store?.kind === "nats" &&
    what === store.problem &&
    (!store.isWritable || store.problemKind === "replaced")
  );
}

const LIMIT_FIXES: Readonly<Record<string, string>> = {
  instances:
    "services    # find the services with the most instances, and evict instances that are dead",
  services: "services    # a service is forgotten an hour after its last instance has left",
  watches: "agents    # stop the ones that are not needed",
  sessions:
    "health    # one agent can register many instances in one session: see instances in its settings",
  fences: "services    # an instance registers and leaves very often: look for a crash loop",
};
