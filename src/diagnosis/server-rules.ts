import type { ServerStatusResponse } from "../api/control-plane-api.ts";
import { HEAP_USAGE, type ServerProcessState } from "../api/server.ts";
import { formatDuration } from "../shared/core/duration-text.ts";
import { withoutPort } from "../shared/core/host-port.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import { CORRUPT_FILE_PHRASE } from "../shared/core/problem-phrases.ts";
import type { MeshFacts } from "./facts.ts";
import {
  type DiagnosisRule,
  NEAR_LIMIT_SHARE,
  type RuleViolation,
  violationIf,
  weirCommand,
} from "./rule.ts";

const HEAP_ERROR = 0.95;

/** A pause of this length delays updates. It is only a note, because it harms no lease or request, and occurs on any shared machine. */
const LAG_NOTE_MS = 200;

/** The event loop lag at which sessions appear to miss heartbeats: a third of the shortest lease. */
const LAG_ERROR_MS = 1_000;

const GIB = 2 ** 30;
const MIB = 2 ** 20;

/** The disk warning needs both: less than a tenth free, and less than `DISK_WARNING_BYTES` free. */
const DISK_WARNING_SHARE = 0.1;
const DISK_WARNING_BYTES = 5 * GIB;

/** Free disk space below this size is an error. A snapshot of 100,000 instances is roughly this size. */
const DISK_ERROR_BYTES = 64 * MIB;

/** An open file limit that suffices for a medium fleet (1 or 2 streams per agent). Node raises its own soft limit. */
const LOW_OPEN_FILES = 8_192;

type ServerCheck = (server: ServerStatusResponse, facts: MeshFacts) => RuleViolation[] | undefined;

function ofServer(find: ServerCheck): DiagnosisRule["find"] {
  return (facts) => facts.server && find(facts.server, facts);
}

function ofProcess(
  find: (process: ServerProcessState, server: ServerStatusResponse) => RuleViolation[],
): DiagnosisRule["find"] {
  return ofServer((server) => server.process && find(server.process, server));
}

const inMib = (bytes: number): string =>
  bytes >= GIB ? `${(bytes / GIB).toFixed(1)} GiB` : `${Math.round(bytes / MIB)} MiB`;

const inPercent = (part: number, whole: number): string =>
  `${Math.round((part / Math.max(1, whole)) * 100)} %`;

export const SERVER_RULES: readonly DiagnosisRule[] = [
  {
    id: "server-unsettled",
    severity: "warning",
    title: "A replica is still waiting for instances and other replicas to report after its start",
    why: "Until the replica has settled (has a complete registry), agents drop only explicitly removed endpoints, and drains cannot report SAFE.",
    alarm: { forMs: 300_000, isOwn: true },
    find: ofServer(({ isSettled, uptimeMs, replicaId }, facts) =>
      violationIf(!isSettled, () => ({
        subject: `server ${replicaId}`,
        what: `The replica has been up for ${formatDuration(uptimeMs)} and has not settled yet, so its registry may be incomplete.`,
        fix: `${weirCommand(facts, "check --wait 60s")}    # a replica settles automatically after --settle-after or its longest restored lease. Otherwise weir members shows which replica's records are missing`,
      })),
    ),
  },
  {
    id: "server-draining",
    severity: "error",
    title: "The control plane is shutting down",
    why: "The replica disconnects its agents and clients and refuses new connections. Without another replica, no instance can register.",
    find: ofServer(({ isDraining, replicaId }, { target }) =>
      violationIf(isDraining, () => ({
        subject: `server ${replicaId}`,
        what: "The replica is shutting down.",
        fix: `weir server --listen ${target.address}    # start the replica again after it has stopped`,
      })),
    ),
  },
  {
    id: "server-degraded",
    severity: "error",
    title: "A component of the control plane has failed, such as its journal or snapshot",
    why: "The replica keeps serving, but data in a damaged file is missing, and unsaved data is lost at the next restart. While writes fail, drains and deregistrations take effect but return an error.",
    alarm: { forMs: 60_000, isOwn: true },
    find: ofServer((server) =>
      server.degraded
        .filter((what) => !isOfNats(what, server.policyStore))
        .map((what) => ({
          subject: `server ${server.replicaId}`,
          what: `Degraded: ${what}.`,
          fix:
            what.includes(CORRUPT_FILE_PHRASE) ||
            (what === server.policyStore?.problem && server.policyStore.isWritable)
              ? "weir apply -f FILES    # or use weir restore to recover the missing data (docs/tasks/backup.md). Then restart the replica to clear this finding"
              : `ls -ld ${server.stateDirectory?.path || "STATE_DIR"} && df -h ${server.stateDirectory?.path || "STATE_DIR"}    # make the directory writable for the server's user, or free disk space`,
        })),
    ),
  },
  {
    id: "limit-near",
    severity: "warning",
    title: "The control plane has used more than 80 % of a capacity limit (error: 100 %)",
    why: "At the limit, the control plane rejects new registrations or connections, which can block a deployment.",
    find: ofServer(({ usage, replicaId }, facts) => {
      if (usage.length === 0) return undefined;
      return usage
        .filter(({ used, limit }) => used >= limit * NEAR_LIMIT_SHARE)
        .filter(({ name, used, limit }) => name !== HEAP_USAGE || used < limit)
        .map(({ name, used, limit }) => ({
          subject: name,
          // A full table of recently removed instances (`fences`) drops its oldest entry and rejects nothing, so it is
          // only a warning.
          severity: used >= limit && name !== "fences" ? "error" : "warning",
          what:
            name === HEAP_USAGE
              ? `The data of replica ${replicaId} takes ${used} of the ${limit} MiB at which all replicas refuse additional instances (${inPercent(used, limit)}).`
              : `${used} of ${limit} ${name} are in use (${inPercent(used, limit)}).`,
          fix: weirCommand(facts, LIMIT_FIXES[name] ?? "health"),
        }));
    }),
  },
  {
    id: "state-directory-unusable",
    severity: "error",
    title: "The state directory is missing or not writable",
    why: "Drains and deregistrations take effect but return an error, because they cannot be saved. A restart would load stale state.",
    find: ofServer(({ stateDirectory }) => {
      if (stateDirectory === undefined || stateDirectory.path === "") return undefined;
      const { path, problem } = stateDirectory;
      return violationIf(problem !== "", () => ({
        subject: path,
        what: `The state directory ${path} cannot be used: ${problem}.`,
        fix: `mkdir -p ${path} && chmod 700 ${path}    # make the server's user the owner of the directory, then restart the server`,
      }));
    }),
  },
  {
    id: "disk-nearly-full",
    severity: "warning",
    title: "The state directory's disk is nearly full",
    why: "The replica needs disk space for two snapshots. On a full disk, drains and deregistrations take effect but return an error, and a restart can undo them.",
    find: ofServer(({ stateDirectory }) => {
      if (stateDirectory === undefined || stateDirectory.totalBytes === 0) return undefined;
      const { path, freeBytes, totalBytes } = stateDirectory;
      const isLow = freeBytes < totalBytes * DISK_WARNING_SHARE && freeBytes < DISK_WARNING_BYTES;
      return violationIf(isLow || freeBytes < DISK_ERROR_BYTES, () => ({
        subject: path,
        severity: freeBytes < DISK_ERROR_BYTES ? "error" : "warning",
        what: `${inMib(freeBytes)} of ${inMib(totalBytes)} are free on the disk of ${path}.`,
        fix: `du -xh ${path} | sort -h | tail    # free disk space, or use another disk: weir server --state-dir DIRECTORY`,
      }));
    }),
  },
  {
    id: "open-files-low",
    severity: "warning",
    title: "The control plane's open file limit is low or nearly reached",
    why: "Each agent and client needs a socket. At the open file limit, connections are refused, typically when all agents reconnect after a restart.",
    find: ofProcess(({ openFiles, openFilesLimit }) => {
      const isNear = openFiles > openFilesLimit * NEAR_LIMIT_SHARE;
      return violationIf(openFilesLimit > 0 && (isNear || openFilesLimit < LOW_OPEN_FILES), () => ({
        subject: "open files",
        severity: isNear ? "error" : "warning",
        what: `${openFiles} of at most ${openFilesLimit} files and sockets are open.`,
        fix: "ulimit -n 65536 && weir server    # systemd: LimitNOFILE=65536",
      }));
    }),
  },
  {
    id: "event-loop-lag",
    severity: "info",
    title: "The control plane's event loop was blocked for more than 200 ms (error: 1 s)",
    why: "A blocked event loop delays updates to agents and the heartbeats that renew leases.",
    find: ofProcess(({ eventLoopLagMs }, { replicaId }) =>
      violationIf(eventLoopLagMs > LAG_NOTE_MS, () => ({
        subject: `server ${replicaId}`,
        severity: eventLoopLagMs > LAG_ERROR_MS ? "error" : "info",
        what: `Within the last 20 s, the replica's event loop was blocked for ${formatDuration(eventLoopLagMs)}.`,
        fix: "top -H    # on the replica's machine. Check that the replica has a dedicated CPU core and is not swapping",
      })),
    ),
  },
  {
    id: "server-overloaded",
    severity: "warning",
    title: "A replica receives more work than its CPU can handle",
    why: "New connections and calls wait, and are rejected if they wait too long. Open streams and lease renewals go first.",
    find: ofProcess(({ isOverloaded }, { replicaId }) =>
      violationIf(isOverloaded, () => ({
        subject: `server ${replicaId}`,
        what: "Within the last 20 s, connections or requests arrived faster than the replica could start them.",
        fix: "top -H    # on the replica's machine. Raise its CPU limit, or add a replica. The metric weir_grpc_server_handled_total shows the busiest method",
      })),
    ),
  },
  {
    id: "memory-full",
    severity: "error",
    title: "A replica is nearly out of memory, so the cluster refuses additional instances",
    why: "Registered instances are still served, and one that leaves can be replaced. A deployment that starts new instances first is blocked.",
    alarm: { forMs: 10_000, isOwn: true },
    find: ofProcess((process, { usage, replicaId }) =>
      usage
        .filter(({ name, used, limit }) => name === HEAP_USAGE && used >= limit)
        .map(({ used, limit }) => ({
          subject: `server ${replicaId}`,
          what: `The replica's live data takes ${used} MiB of heap memory. Additional instances are refused from ${limit} MiB.`,
          fix: moreHeap(process),
        })),
    ),
  },
  {
    id: "heap-near-limit",
    severity: "warning",
    title: "The control plane's heap is nearly full (80 %, error: 95 %)",
    why: "When the heap is full, the replica crashes or stalls, and all its agents and clients reconnect at once.",
    find: ofProcess(({ heapUsedBytes, heapLimitBytes, containerLimitBytes }, { replicaId }) =>
      violationIf(heapLimitBytes > 0 && heapUsedBytes > heapLimitBytes * NEAR_LIMIT_SHARE, () => ({
        subject: `server ${replicaId}`,
        severity: heapUsedBytes > heapLimitBytes * HEAP_ERROR ? "error" : "warning",
        what: `The replica uses ${inMib(heapUsedBytes)} of ${inMib(heapLimitBytes)} of heap memory.`,
        fix: moreHeap({ heapLimitBytes, containerLimitBytes }),
      })),
    ),
  },
  {
    id: "plaintext-beyond-loopback",
    severity: "warning",
    title: "A control plane port is open to other machines without TLS",
    why: "Anyone with access to the network can read and change where requests go.",
    find: ofServer(({ listeners }) => {
      if (listeners.length === 0) return undefined;
      return listeners
        .filter(({ address, isTls }) => !isTls && !isThisMachine(withoutPort(address)))
        .map(({ name, address }) => ({
          subject: address,
          what: `The ${name} port ${address} uses plaintext and is not restricted to loopback.`,
          fix:
            name === "admin"
              ? "weir server --admin 127.0.0.1:7401    # or with --tls-cert server.pem --tls-key server.key"
              : "weir server --tls-cert server.pem --tls-key server.key --tls-client-ca ca.pem",
        }));
    }),
  },
];

function moreHeap({
  heapLimitBytes,
  containerLimitBytes,
}: Pick<ServerProcessState, "heapLimitBytes" | "containerLimitBytes">): string {
  return containerLimitBytes > 0
    ? `docker update --memory ${Math.ceil((2 * containerLimitBytes) / MIB)}m CONTAINER    # the container's limit of ${inMib(containerLimitBytes)} restricts the heap. With Helm, raise server.resources.limits.memory; with systemd, MemoryMax and MemoryHigh`
    : `NODE_OPTIONS=--max-old-space-size=${Math.ceil((2 * heapLimitBytes) / MIB)} weir server`;
}

/** Whether a problem is that the NATS resource store is unwritable or was replaced. Other rules report both. */
function isOfNats(what: string, store: ServerStatusResponse["policyStore"]): boolean {
  return (
    store?.kind === "nats" &&
    what === store.problem &&
    (!store.isWritable || store.problemKind === "replaced")
  );
}

const LIMIT_FIXES: Readonly<Record<string, string>> = {
  instances:
    "services    # find the services with the most instances, and evict instances that are dead",
  services: "services    # a service is removed an hour after its last instance has left",
  watches: "agents    # stop the agents and watches that are not needed",
  sessions:
    "health    # one agent can register many instances in one session: see the agent's instances setting",
  [HEAP_USAGE]: "health    # give the replica more memory: see docs/reference/sizing.md",
  fences:
    "services    # fences record recently removed instances, so look for an instance in a crash loop",
};
