import { z } from "zod";
import type { BackupMoveReport } from "../../../shared/core/backup-move.ts";
import {
  EMPTY_STATUS,
  type FailoverReport,
  hasInstanceProblem,
  type InstanceReport,
  type LocalStatus,
  type StatusReport,
} from "../../../shared/core/status-report.ts";
import type { ReplicaDropCounter } from "../../../shared/log/drop-counter.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { BroadcastTopic, type TopicPeers } from "../topic.ts";

/** Changed reports are sent to the other replicas at this interval, however often an agent reports. */
const SHARE_MS = 1_000;

/** How often an unchanged report is repeated, for replicas that missed it. Most agents have no problem to report. */
const REPEAT_MS = { withProblem: 5_000, withoutProblem: 30_000 };

/** A report expires after this many missed repetitions, which gives its agent time to reach another replica. */
const MISSED_REPEATS = 6;

/** The limit on the memory for all reports, in characters of JSON. A typical report has about 400. */
const MAX_TOTAL_SIZE = 32 * 2 ** 20;

const text = z.string();
const sharedSchema = z.object({
  agentId: text,
  runId: text,
  report: z.object({
    sequence: z.number(),
    instances: z.array(
      z.object({
        service: text,
        instanceId: text,
        registrationId: text,
        healthCheck: z.object({ target: text, isPassing: z.boolean(), result: text }).optional(),
        protocolMismatch: z.object({ port: z.number(), evidence: text }).optional(),
        exit: z
          .object({ code: z.number(), signal: text, isOutOfMemory: z.boolean().optional() })
          .optional(),
      }),
    ),
    closedPorts: z.array(
      z.object({ service: text, address: text, reason: text, isServiceUp: z.boolean() }),
    ),
    saveError: text,
    omittedCount: z.number().optional(),
    setupWarnings: z.array(z.object({ check: text, service: text, detail: text })).default([]),
    dockerProblems: z
      .array(z.object({ container: text, description: text, isBlocking: z.boolean() }))
      .default([]),
    backupMoves: z
      .array(
        z.object({
          service: text,
          isAtBackup: z.boolean(),
          to: text,
          evidence: text,
          leftAtMs: z.number(),
          returnEvidence: text,
          returnedAtMs: z.number(),
        }),
      )
      .default([]),
    failovers: z
      .array(
        z.object({
          service: text,
          target: text,
          isActive: z.boolean(),
          isUnreachable: z.boolean(),
          isForbidden: z.boolean(),
          reason: text,
          isCaller: z.boolean(),
        }),
      )
      .default([]),
  }),
});

interface AgentReport {
  readonly agentId: string;
  readonly runId: string;
  readonly report: StatusReport;
}

/** Receives the reports of one Watch stream. */
export interface StatusInbox {
  report(report: StatusReport): void;
  closed(isGoodbye: boolean): void;
}

interface Entry {
  readonly message: AgentReport;
  readonly size: number;
  readonly repeatMs: number;
  /** The open stream at this replica that delivered the report. A report without a stream expires. */
  inbox: StatusInbox | undefined;
  isShared: boolean;
  refreshedAtMs: number;
}

export interface StatusReportsOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly drops: ReplicaDropCounter;
  readonly peers?: TopicPeers | undefined;
  /** Receives each move in a report from any replica, with the service's move in the agent's previous report. */
  readonly onBackupMove?: (
    agentId: string,
    move: BackupMoveReport,
    former: BackupMoveReport | undefined,
  ) => void;
  /** Receives each instance in a report from any replica. */
  readonly onInstance?: (instance: InstanceReport) => void;
}

/** The latest status report of each agent at any replica. Reports bypass the registry, so they cause no endpoint updates. */
export class StatusReports {
  readonly #options: StatusReportsOptions;
  readonly #topic: BroadcastTopic<AgentReport>;
  readonly #entries = new Map<string, Entry>();
  #size = 0;

  constructor(options: StatusReportsOptions) {
    this.#options = options;
    this.#topic = new BroadcastTopic<AgentReport>("status", sharedSchema, options);
  }

  /** @returns a function that stops sharing reports with the other replicas */
  start(): () => void {
    const unsubscribe = this.#topic.subscribe((message) => this.#keep(message, undefined));
    const stop = repeatEvery(this.#options.clock, SHARE_MS, () => this.#shareAndExpire());
    return () => {
      stop();
      unsubscribe();
    };
  }

  /** @param runId includes the caller's identity, so that no other identity can replace the agent's report */
  open(agentId: string, runId: string): StatusInbox {
    const inbox: StatusInbox = {
      report: (report) => this.#keep({ agentId, runId, report }, inbox),
      closed: (isGoodbye) => {
        const key = keyOf({ agentId, runId });
        const last = this.#entries.get(key);
        if (last?.inbox !== inbox) return;
        if (isGoodbye) inbox.report({ ...EMPTY_STATUS, sequence: last.message.report.sequence });
        (this.#entries.get(key) ?? last).inbox = undefined;
      },
    };
    return inbox;
  }

  all(): AgentReport[] {
    return Array.from(this.#entries.values(), ({ message }) => message);
  }

  /** Returns the failover targets that any agent is using, or cannot use. */
  failovers(): (FailoverReport & { readonly agentId: string })[] {
    return this.all().flatMap(({ agentId, report }) =>
      report.failovers.map((one) => ({ agentId, ...one })),
    );
  }

  /** @param inbox `undefined` for a report from another replica */
  #keep(message: AgentReport, inbox: StatusInbox | undefined): void {
    const key = keyOf(message);
    const former = this.#entries.get(key);
    // The agent's previous replica repeats an outdated report until that replica notices the broken stream.
    if (former !== undefined && message.report.sequence < former.message.report.sequence) return;
    this.#delete(key);
    const size = JSON.stringify(message).length;
    if (this.#size + size > MAX_TOTAL_SIZE) {
      const cause = `the reports of all agents exceed ${MAX_TOTAL_SIZE / 2 ** 20} MiB`;
      this.#options.drops.add("status_report", 1, cause, { agent: message.agentId });
      return;
    }
    for (const move of message.report.backupMoves) {
      const known = former?.message.report.backupMoves.find(
        ({ service }) => service === move.service,
      );
      this.#options.onBackupMove?.(message.agentId, move, known);
    }
    for (const instance of message.report.instances) this.#options.onInstance?.(instance);
    // The agent of an application that has ended says goodbye before the next round of sharing.
    const isUrgent = inbox !== undefined && hasExit(message) && !hasExit(former?.message);
    if (isUrgent) this.#topic.publish(message);
    this.#size += size;
    this.#entries.set(key, {
      message,
      size,
      repeatMs: hasProblem(message.report) ? REPEAT_MS.withProblem : REPEAT_MS.withoutProblem,
      inbox,
      isShared: inbox === undefined,
      refreshedAtMs: this.#options.clock.nowMs(),
    });
  }

  #shareAndExpire(): void {
    const nowMs = this.#options.clock.nowMs();
    for (const [key, entry] of this.#entries) {
      const ageMs = nowMs - entry.refreshedAtMs;
      if (!entry.isShared || (entry.inbox !== undefined && ageMs >= entry.repeatMs)) {
        entry.isShared = true;
        entry.refreshedAtMs = nowMs;
        this.#topic.publish(entry.message);
      } else if (ageMs >= MISSED_REPEATS * entry.repeatMs) this.#delete(key);
    }
  }

  #delete(key: string): void {
    this.#size -= this.#entries.get(key)?.size ?? 0;
    this.#entries.delete(key);
  }
}

function keyOf({ agentId, runId }: Omit<AgentReport, "report">): string {
  return `${agentId} ${runId}`;
}

function hasExit(message: AgentReport | undefined): boolean {
  return message?.report.instances.some(({ exit }) => exit !== undefined) === true;
}

function hasProblem({
  instances,
  closedPorts,
  saveError,
  setupWarnings,
  dockerProblems,
  failovers,
  backupMoves,
}: LocalStatus): boolean {
  return (
    saveError !== "" ||
    failovers.length > 0 ||
    backupMoves.some(({ isAtBackup }) => isAtBackup) ||
    dockerProblems.length > 0 ||
    setupWarnings.length > 0 ||
    closedPorts.length > 0 ||
    instances.some(hasInstanceProblem)
  );
}
