import type { AlarmRule } from "./alarm-rule.ts";

const DAY_MS = 86_400_000;

/** Times of records decide which of two is newer; 5 s ahead, they are refused. */
const CLOCK_OFF_MS = 1_000;

/** The control plane's replicas, and NATS between them. */
export const SERVER_RULES: readonly AlarmRule[] = [
  {
    id: "member-dead",
    severity: "error",
    title: "A replica of the control plane disappeared without shutting down",
    why: "Its agents and clients have to move to the other replicas, and one more failure may be too much.",
    forMs: 30_000,
    isOwn: false,
    // Without NATS all others seem dead.
    find: ({ members, nats }) =>
      nats?.isConnected === false
        ? undefined
        : members
            .filter(({ isDead }) => isDead)
            .map(({ id, address, silentMs }) => ({
              subject: `server ${id}`,
              what: `It was last heard ${Math.round(silentMs / 1_000)} s ago.`,
              fix: `systemctl restart weir-server    # on the machine of ${address || "that replica"}`,
            })),
  },
  {
    id: "member-clock",
    severity: "warning",
    title: "The clocks of two replicas differ by more than 1 s",
    why: "Logs show events in the wrong order, and changes of a replica whose clock is more than 5 s ahead are held back for 10 s.",
    forMs: 300_000,
    isOwn: false,
    find: ({ replicaId, members }) => {
      const others = members.filter(({ isDead }) => !isDead);
      const clocks = [{ id: replicaId, clockOffsetMs: 0 }, ...others].sort(
        (a, b) => a.clockOffsetMs - b.clockOffsetMs,
      );
      const [slowest, fastest] = [clocks[0], clocks.at(-1)];
      if (slowest === undefined || fastest === undefined) return [];
      const differenceMs = fastest.clockOffsetMs - slowest.clockOffsetMs;
      if (differenceMs <= CLOCK_OFF_MS) return [];
      const what = `The clock of server ${fastest.id} is ${(differenceMs / 1_000).toFixed(1)} s ahead of that of ${slowest.id}.`;
      const fix = "timedatectl set-ntp true    # on both machines";
      return [{ subject: "clocks", what, fix }];
    },
  },
  {
    id: "nats-unreachable",
    severity: "error",
    title: "A replica has no connection to NATS",
    why: "Requests go on, but it neither hears of instances at the other replicas nor tells them of its own.",
    forMs: 30_000,
    isOwn: true,
    find: ({ replicaId, nats }) =>
      nats === undefined || nats.isConnected
        ? []
        : [
            {
              subject: `server ${replicaId}`,
              what: `It has no connection to ${nats.server || "NATS"}: ${nats.problem || "no answer yet"}.`,
              fix: "weir check    # says whether NATS is down, or refuses this replica",
            },
          ],
  },
  {
    id: "nats-permission",
    severity: "error",
    title: "NATS denies a replica a subject that it needs",
    why: "It cannot send its changes, or not receive those of the others.",
    forMs: 60_000,
    isOwn: true,
    find: ({ replicaId, nats }) => {
      const [first, ...others] = nats?.denied ?? [];
      if (first === undefined) return [];
      const more = others.length === 0 ? "" : `, and ${others.length} more`;
      const what = `It may not ${first}${more}.`;
      const fix = "weir check    # shows the lines to add to the permissions in NATS";
      return [{ subject: `server ${replicaId}`, what, fix }];
    },
  },
  {
    id: "policies-read-only",
    severity: "warning",
    title: "Policies cannot be changed",
    why: "Requests go on with the policies that the replicas know.",
    forMs: 300_000,
    isOwn: false,
    find: ({ nats, policyProblem: what }) => {
      if (nats?.isConnected === false) return undefined;
      return what === "" ? [] : [{ subject: "policies", what, fix: "weir check" }];
    },
  },
  {
    id: "server-degraded",
    severity: "error",
    title: "A part of the control plane does not work, for example its journal",
    why: "It keeps serving, but data that it cannot write is lost at the next restart, and drains and deregistrations are refused.",
    forMs: 60_000,
    isOwn: true,
    find: ({ replicaId, degraded }) =>
      degraded.length === 0
        ? []
        : [
            {
              subject: `server ${replicaId}`,
              what: `Degraded: ${degraded.join("; ")}.`,
              fix: "weir check    # says what to repair",
            },
          ],
  },
  {
    id: "server-unsettled",
    severity: "warning",
    title: "The control plane has not heard from all instances and replicas since its start",
    why: "Until it has settled, agents remove only endpoints with a known cause, and no drain is SAFE.",
    forMs: 300_000,
    isOwn: true,
    find: ({ replicaId, isSettled }) =>
      isSettled
        ? []
        : [
            {
              subject: `server ${replicaId}`,
              what: "It has not settled yet.",
              fix: "weir members    # shows which replica's records are missing",
            },
          ],
  },
  {
    id: "certificate-expires-soon",
    severity: "warning",
    title: "The control plane's certificate expires soon, or has expired",
    why: "From then on, agents and clients that verify it cannot reconnect.",
    forMs: 0,
    limit: 14,
    limitName: "days",
    isOwn: true,
    find: ({ replicaId, certificateExpiresAtMs: atMs, wallMs }, days) => {
      if (atMs === undefined || atMs - wallMs >= days * DAY_MS) return [];
      const left = Math.floor((atMs - wallMs) / DAY_MS);
      return [
        {
          subject: `server ${replicaId}`,
          what:
            atMs > wallMs
              ? `Its certificate expires in ${left === 0 ? "less than a day" : `${left} days`}.`
              : "Its certificate has expired.",
          fix: "systemctl reload weir-server    # after replacing the files of --tls-cert and --tls-key",
        },
      ];
    },
  },
];
