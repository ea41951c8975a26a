import type { Command } from "commander";
import type {
  BusSummary,
  ClusterMember,
  ClusterSummary,
} from "../../replication/cluster-status.ts";
import { describeIncompatibleReplica } from "../../replication/core/incompatible-replicas.ts";
import { formatCountOf } from "../../shared/core/counted.ts";
import { formatDuration } from "../../shared/core/duration-text.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "./connection.ts";
import type { CliContext } from "./context.ts";
import { printJson } from "./output.ts";
import { type Column, formatTable, printable } from "./table.ts";

interface Row extends ClusterMember {
  readonly isLeader: boolean;
}

const COLUMNS: readonly Column<Row>[] = [
  { title: "MEMBER", text: ({ id, isSelf }) => (isSelf ? `${id} (self)` : id) },
  { title: "STATE", text: ({ state }) => state.toUpperCase() },
  { title: "EPOCH", text: ({ epoch }) => String(epoch), isNumeric: true },
  { title: "SEQUENCE", text: ({ sequence }) => String(sequence), isNumeric: true },
  { title: "LAG", text: ({ lag, isSelf }) => (isSelf ? "" : String(lag)), isNumeric: true },
  { title: "DIGEST", text: ({ digest, isSelf }) => (isSelf ? "" : digest) },
  {
    title: "CLOCK",
    text: ({ clockOffsetMs, isSelf }) => (isSelf ? "" : signed(clockOffsetMs)),
    isNumeric: true,
  },
  { title: "INSTANCES", text: ({ instanceCount }) => String(instanceCount), isNumeric: true },
  {
    title: "HEARD",
    text: ({ silentMs, isSelf }) => (isSelf ? "" : `${formatDuration(silentMs)} ago`),
    isNumeric: true,
  },
  { title: "ADDRESS", text: ({ address }) => address },
  { title: "SOFTWARE", text: ({ softwareVersion }) => softwareVersion },
  { title: "NOTE", text: (member) => notesOf(member).join(", ") },
];

export function defineMembers(command: Command, context: CliContext): void {
  addClientOptions(command).action(async (options: ConnectionOptions) => {
    const cluster = await withApi(context, options, (api) => api.admin.listMembers({}));
    const { terminal } = context;
    if (options.output === "json") printJson(context, asJson(cluster));
    else if (cluster.members.length === 0) {
      terminal.say(
        "this control plane runs alone; `weir init --cluster` or --nats makes it the first of a cluster",
      );
    } else {
      const rows = cluster.members.map((one) => ({
        ...one,
        isLeader: one.id === cluster.leader,
      }));
      terminal.out(formatTable(COLUMNS, rows, terminal.hasColours));
      for (const line of linesOf(cluster)) terminal.out(`${printable(line)}\n`);
    }
  });
}

function signed(ms: number): string {
  return `${ms > 0 ? "+" : ""}${formatDuration(ms)}`;
}

function notesOf(member: Row): string[] {
  const { isSettled, isIsolated, isLeaving, isPulling, futureDatedCount, state } = member;
  if (state === "dead" || state === "left") return [];
  const notes = member.isLeader ? ["leader"] : [];
  if (!isSettled) notes.push("not settled");
  if (isIsolated) notes.push("isolated");
  if (isLeaving) notes.push("leaving");
  if (isPulling) notes.push("pulling");
  if (futureDatedCount > 0) notes.push(`${futureDatedCount} dated in the future`);
  return notes;
}

function linesOf(cluster: ClusterSummary): string[] {
  const { name, bus, isSynced, garbageCount, identity } = cluster;
  const unreadable =
    garbageCount === 0 ? "" : `; ${formatCountOf(garbageCount, "unreadable message")}`;
  const isCutOff = cluster.members.some(({ isSelf, isIsolated }) => isSelf && isIsolated);
  const sync = isSynced && !isCutOff ? "in sync" : "not in sync";
  return [
    `cluster ${name}: ${sync}${isCutOff ? "; this replica is cut off" : ""}${unreadable}`,
    ...redundancyLines(cluster),
    ...orphanLines(cluster),
    ...cluster.waiting.map(({ message }) => message),
    ...cluster.strays.map(describeIncompatibleReplica),
    ...(bus === undefined ? [] : [busLine(bus)]),
    ...(bus?.denied ?? []).map(
      ({ operation, subject, fix }) => `NATS does not allow to ${operation} ${subject}: ${fix}`,
    ),
    ...(identity === "sole" ? [] : ["another process runs with this replica's id"]),
  ];
}

function redundancyLines({ redundancy }: ClusterSummary): string[] {
  if (redundancy === undefined) return [];
  const { survivesLoss, reason, toleratedFailures, faults } = redundancy;
  return [
    `would survive the loss of any one machine: ${survivesLoss ? "yes" : `no: ${reason}`}`,
    `machine failures tolerated: ${toleratedFailures}`,
    // If the cluster would not survive a loss, `reason` above already describes the first fault.
    ...faults.slice(survivesLoss ? 0 : 1).map(({ description, fix }) => `${description}; ${fix}`),
  ];
}

function orphanLines({ orphanCount, unownedCount }: ClusterSummary): string[] {
  if (orphanCount === 0 && unownedCount === 0) return [];
  return [
    `${formatCountOf(orphanCount, "instance")} of dead replicas; ${unownedCount} taken over by this replica, whose clients have not reconnected`,
  ];
}

/** Matches an empty name or a NATS public key, which an unnamed NATS server reports as its name. */
const IS_KEY = /^(N[A-Z2-7]{55})?$/;

function busLine(bus: BusSummary): string {
  const { isConnected, server, serverName, forMs, rttMs, reconnectCount, droppedCount } = bus;
  const known = server === "" ? "no server yet" : server;
  const state = isConnected ? `connected to ${server}` : `not connected (${known})`;
  const named = isConnected && !IS_KEY.test(serverName) ? ` (${serverName})` : "";
  const stats = [
    `${state}${named} for ${formatDuration(forMs)}`,
    ...(rttMs === undefined ? [] : [`rtt ${rttMs.toFixed(1)}ms`]),
    formatCountOf(reconnectCount, "reconnect"),
    `${droppedCount} dropped`,
  ];
  const last = bus.lastProblem === "" ? "" : `; last problem: ${bus.lastProblem}`;
  return `NATS ${stats.join(", ")}${last}`;
}

function asJson({ name, members, bus, ...rest }: ClusterSummary): object {
  return {
    cluster: name,
    members: members.map((member) => ({ ...member, state: member.state.toUpperCase() })),
    bus: bus ?? null,
    ...rest,
  };
}
