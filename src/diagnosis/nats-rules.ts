import type { BusSummary, ClusterSummary } from "../replication/cluster-status.ts";
import { formatCountOf } from "../shared/core/counted.ts";
import { formatDuration } from "../shared/core/duration-text.ts";
import { natsDefectsOf, RECOMMENDED_NATS_VERSION } from "../shared/core/nats-versions.ts";
import type { MeshFacts } from "./facts.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  type RuleViolation,
  replicaSubject,
  toSentence,
  violationIf,
} from "./rule.ts";

/** Below this NATS payload limit, even ordinary batches must be split, as replicas fetch up to 256 KiB at a time. */
const SMALL_PAYLOAD_BYTES = 64 * 1024;

/** Below this NATS payload limit, a record with maximum metadata does not fit. */
const TINY_PAYLOAD_BYTES = 16 * 1024;

/**
 * The NATS round-trip time that triggers a warning. Within a region, a round trip takes less than 5 ms. An update needs
 * two round trips.
 */
const RTT_WARNING_MS = 50;

/** At this round-trip time, peers soon suspect the replica, because heartbeats are sent every second. */
const RTT_ERROR_MS = 1_000;

/** The number of reconnects that one NATS restart cannot explain. Reported for five minutes after the last one. */
const FLAPS = 3;
const A_MOMENT_MS = 5 * 60_000;

/** How long a slow-consumer disconnect by NATS is reported. After this time, replicas have fetched the lost messages. */
const OVERLOAD_KEPT_MS = 10 * 60_000;

type BusCheck = (bus: BusSummary, cluster: ClusterSummary, facts: MeshFacts) => RuleViolation[];

/** Builds a check of the NATS connection. The check finds nothing for a standalone server. */
function ofBus(find: BusCheck): DiagnosisRule["find"] {
  return (facts) => {
    const { cluster } = facts;
    return cluster && (cluster.bus === undefined ? [] : find(cluster.bus, cluster, facts));
  };
}

function lostBy(
  kinds: readonly BusSummary["lastProblemKind"][],
  fix: (bus: BusSummary) => string,
): DiagnosisRule["find"] {
  return ofBus((bus, _cluster, facts) =>
    violationIf(!bus.isConnected && kinds.includes(bus.lastProblemKind), () => ({
      subject: replicaSubject(facts),
      what: toSentence(
        `the replica has not been connected to ${bus.server || "NATS"} for ${formatDuration(bus.forMs)}: ${bus.lastProblem || "NATS has not responded yet"}`,
      ),
      fix: fix(bus),
    })),
  );
}

/** Returns the NATS server's address as `host port`, the form that `nc` expects. */
function hostAndPort({ server }: BusSummary): string {
  const url = URL.parse(server);
  return url === null ? "HOST 4222" : `${url.hostname} ${url.port || "4222"}`;
}

/** Reports one finding per NATS version, because a server may be listed under both its client and monitoring port. */
function outdatedServers({ cluster, natsServers = [] }: MeshFacts): RuleViolation[] | undefined {
  if (cluster?.bus === undefined) return cluster && [];
  const { server, serverVersion } = cluster.bus;
  const servers = [{ address: server, version: serverVersion }, ...natsServers].filter(
    ({ version }) => version !== "",
  );
  if (servers.length === 0) return undefined;
  return [...Map.groupBy(servers, ({ version }) => version)].flatMap(([version, group]) => {
    const defects = natsDefectsOf(version);
    return violationIf(defects.length > 0, () => ({
      subject: `NATS ${abbreviateList(group.map(({ address }) => address))}`,
      what: `Version ${version} has known defects. ${defects.join(" ")}`,
      fix: `nats-server -v    # upgrade the servers to ${RECOMMENDED_NATS_VERSION} or newer, one at a time; see docs/reference/nats-versions.md`,
    }));
  });
}

export const NATS_RULES: readonly DiagnosisRule[] = [
  {
    id: "nats-unreachable",
    severity: "error",
    title: "NATS is unreachable",
    why: "Replicas cannot exchange changes. Until NATS is back, a new instance is visible only to agents of the replica where it registered.",
    alarm: { forMs: 30_000, isOwn: true },
    find: lostBy(
      ["unreachable", "overload", "permission", "unknown", undefined],
      (bus) =>
        `nc -vz ${hostAndPort(bus)}    # run this on the replica's machine. Start nats-server, or use another NATS server: weir server --nats nats://HOST:4222`,
    ),
  },
  {
    id: "nats-tls",
    severity: "error",
    title: "NATS and the control plane have incompatible TLS settings",
    why: "The TLS handshake with NATS fails, so replicas cannot exchange changes.",
    raises: "nats-unreachable",
    find: lostBy(
      ["tls"],
      () =>
        "weir server --nats tls://HOST:4222 --nats-ca ca.pem    # with --nats-cert and --nats-key if NATS requires a client certificate",
    ),
  },
  {
    id: "nats-auth",
    severity: "error",
    title: "NATS rejects the control plane's credentials",
    why: "NATS rejects every connection attempt, so replicas cannot exchange changes.",
    raises: "nats-unreachable",
    find: lostBy(
      ["auth"],
      () =>
        "weir server --nats-creds FILE    # or --nats-nkey, --nats-user with --nats-password-file, --nats-token-file: as configured in nats-server.conf",
    ),
  },
  {
    id: "nats-protocol",
    severity: "error",
    title: "The server at the NATS address is not a NATS server",
    why: "Replicas cannot exchange changes.",
    raises: "nats-unreachable",
    find: lostBy(
      ["protocol"],
      () =>
        "weir server --nats nats://HOST:4222    # use the NATS client port, not the monitoring port (8222) or the cluster port (6222)",
    ),
  },
  {
    id: "nats-permission",
    severity: "error",
    title: "NATS denies access to a subject that replicas need",
    why: "The replica cannot publish its changes, receive changes from other replicas, or fetch changes that it missed.",
    alarm: { forMs: 60_000, isOwn: true },
    find: ofBus(({ denied }, { name }, facts) =>
      (["publish", "subscribe"] as const).flatMap((operation) => {
        const subjects = denied.filter((one) => one.operation === operation);
        return violationIf(subjects.length > 0, () => ({
          subject: replicaSubject(facts),
          what: `The replica lacks the ${operation} permission for ${formatCountOf(subjects.length, "subject")}: ${abbreviateList(subjects.map(({ subject }) => subject))}.`,
          fix: `permissions { publish: { allow: ["weir.${name}.>"] }, subscribe: { allow: ["weir.${name}.>"] } }    # for this user in nats-server.conf; then: nats-server --signal reload`,
        }));
      }),
    ),
  },
  {
    id: "nats-max-payload",
    severity: "warning",
    title: "The NATS message size limit is below 64 KiB (error: below 16 KiB)",
    why: "Updates are split into many small messages. A registration that exceeds the message size limit never reaches the other replicas.",
    find: ofBus(({ maxPayloadBytes, server }) =>
      violationIf(maxPayloadBytes > 0 && maxPayloadBytes < SMALL_PAYLOAD_BYTES, () => ({
        subject: `NATS ${server}`,
        severity: maxPayloadBytes < TINY_PAYLOAD_BYTES ? "error" : "warning",
        what: `The NATS server's max_payload is ${maxPayloadBytes} bytes.`,
        fix: "max_payload: 1MB    # in nats-server.conf of each server; then: nats-server --signal reload",
      })),
    ),
  },
  {
    id: "nats-version",
    severity: "warning",
    title: "A NATS server runs a version with known defects",
    why: "Depending on the version, NATS can lose acknowledged changes or fail to recover after a fault.",
    find: outdatedServers,
  },
  {
    id: "nats-slow",
    severity: "warning",
    title: "A round trip to NATS takes more than 50 ms (error: 1 s)",
    why: "NATS latency delays replication, and can make healthy replicas appear to have failed.",
    find: ofBus(({ rttMs, server }) => {
      if (rttMs === undefined || rttMs <= RTT_WARNING_MS) return [];
      return [
        {
          subject: `NATS ${server}`,
          severity: rttMs > RTT_ERROR_MS ? "error" : "warning",
          what: `The last round trip to NATS took ${formatDuration(rttMs)}.`,
          fix: "weir server --nats nats://NEARBY:4222    # run one server of the NATS cluster next to each replica. Check with `top` that NATS has enough CPU",
        },
      ];
    }),
  },
  {
    id: "nats-flapping",
    severity: "warning",
    title: "The connection to NATS drops repeatedly",
    why: "Messages sent during a disconnection are lost, so the replicas must resynchronize each time.",
    find: ofBus(({ isConnected, reconnectCount, forMs, lastProblem, server }) =>
      violationIf(isConnected && reconnectCount >= FLAPS && forMs < A_MOMENT_MS, () => ({
        subject: `NATS ${server}`,
        what: toSentence(
          `the replica reconnected ${reconnectCount} times, most recently ${formatDuration(forMs)} ago: ${lastProblem}`,
        ),
        fix: "journalctl -u nats-server --since -1h | grep -iE 'slow consumer|stale|closed'    # shows why NATS closed the connections",
      })),
    ),
  },
  {
    id: "nats-overload",
    severity: "warning",
    title: "NATS disconnected the control plane as a slow consumer",
    why: "Messages in transit are lost and have to be fetched again, which adds to the load.",
    find: ofBus(({ isConnected, lastProblemKind, lastProblem, forMs, server }) =>
      violationIf(
        isConnected && lastProblemKind === "overload" && forMs < OVERLOAD_KEPT_MS,
        () => ({
          subject: `NATS ${server}`,
          what: toSentence(
            `NATS disconnected the replica ${formatDuration(forMs)} ago: ${lastProblem}`,
          ),
          fix: 'write_deadline: "10s"    # set this in nats-server.conf, and give the control plane a dedicated CPU core',
        }),
      ),
    ),
  },
  {
    id: "nats-garbage",
    severity: "warning",
    title: "Replicas receive unreadable messages on the cluster's NATS subjects",
    why: "Another program publishes on Weir's NATS subjects, or a replica runs an incompatible version.",
    find: ofBus((_bus, { garbageCount, name }) =>
      violationIf(garbageCount > 0, () => ({
        subject: `cluster ${name}`,
        what: `${formatCountOf(garbageCount, "message")} could not be read since the replica started.`,
        fix: `nats sub 'weir.${name}.>' --headers-only    # shows the messages. Weir clusters that share NATS servers need different names: weir server --cluster NAME`,
      })),
    ),
  },
];
