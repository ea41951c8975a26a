import { z } from "zod";
import type { GatewayCertificateFacts } from "../../../diagnosis/facts.ts";
import type { ReplicaKnowledge } from "../../../discovery/core/replica-knowledge.ts";
import { parseRequest } from "../../../shared/config/parse-request.ts";
import {
  GATEWAY_REPORT_LIMITS,
  GATEWAY_REPORT_TTL_MS,
  type GatewayReport,
  type GatewayReportResponse,
} from "../../../shared/core/gateway-report.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { isInstanceId, isName } from "../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import { printableAscii } from "../../../shared/core/text.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { BroadcastTopic, type TopicPeers } from "../topic.ts";

/** The limit on gateways per identity, because each gateway receives the data of all the others every second. */
const MAX_OF_IDENTITY = 64;

/** The maximum total size of all reports, in characters. Each report counts 1 KiB of overhead. */
const MAX_SIZE = 32 * 2 ** 20;

/** A timestamp within the range of a JavaScript `Date`. */
const time = z.number().min(-8.64e15).max(8.64e15);
const name = z.string().refine(isName, "is not a name: 1..63 of a-z, 0-9 and -");

const reportSchema = z.object({
  runId: z.string().refine(isInstanceId, "is not an id: 1..128 of letters, digits and . _ : @ -"),
  namespace: name,
  route: name,
  certificates: z
    .array(
      z.object({
        name: z.string().max(GATEWAY_REPORT_LIMITS.name),
        validFromMs: time,
        expiresAtMs: time,
        problem: z.string().max(GATEWAY_REPORT_LIMITS.problem),
      }),
    )
    .max(GATEWAY_REPORT_LIMITS.certificates),
  note: z.string().max(GATEWAY_REPORT_LIMITS.note),
});

const sharedSchema = z.object({ identity: z.string(), report: reportSchema });

interface Shared {
  readonly identity: string;
  readonly report: GatewayReport;
}

interface Entry {
  readonly report: GatewayReport;
  readonly atMs: number;
  readonly size: number;
}

export interface GatewayReportsOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly peers?: TopicPeers | undefined;
  readonly knowledge: Pick<ReplicaKnowledge, "knowsAllGateways">;
}

/** @throws MeshError INVALID_ARGUMENT */
export function validateReport(report: GatewayReport): GatewayReport {
  return parseRequest(reportSchema, report);
}

/** The latest report of each gateway at any replica. */
export class GatewayReports {
  readonly #options: GatewayReportsOptions;
  readonly #topic: BroadcastTopic<Shared>;
  /** The reports by identity and run id, so that a caller cannot read or replace another identity's report. */
  readonly #entries = new Map<string, Map<string, Entry>>();
  #size = 0;
  #sweptAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: GatewayReportsOptions) {
    this.#options = options;
    this.#topic = new BroadcastTopic<Shared>("gateway-reports", sharedSchema, options);
  }

  /** @returns a function that unsubscribes from the other replicas' reports */
  start(): () => void {
    return this.#topic.subscribe(({ identity, report }) => this.#keep(identity, report));
  }

  /** @throws MeshError LIMIT_REACHED */
  report(identity: string, report: GatewayReport): GatewayReportResponse {
    const refusal = this.#keep(identity, report);
    if (refusal !== undefined) throw new MeshError("LIMIT_REACHED", refusal);
    this.#topic.publish({ identity, report });
    const { runId, namespace, route } = report;
    const notes = [...(this.#entries.get(identity)?.values() ?? [])]
      .map((entry) => entry.report)
      .filter((one) => one.namespace === namespace && one.route === route)
      .flatMap((one) =>
        one.runId === runId || one.note === "" ? [] : { runId: one.runId, note: one.note },
      );
    return {
      notes: report.note === "" ? [] : notes,
      complete: this.#options.knowledge.knowsAllGateways,
    };
  }

  certificates(): GatewayCertificateFacts[] {
    this.#sweep();
    return [...this.#entries].flatMap(([identity, runs]) =>
      [...runs.values()].flatMap(({ report: { namespace, route, certificates } }) =>
        certificates.map((one) => ({
          ...one,
          name: printableAscii(one.name),
          problem: printableAscii(one.problem),
          gateway: parseSpiffeId(identity)?.name ?? `${namespace}/${route}`,
        })),
      ),
    );
  }

  /** @returns the reason for rejection if a limit is reached */
  #keep(identity: string, report: GatewayReport): string | undefined {
    this.#sweep();
    const runs = this.#entries.get(identity) ?? new Map<string, Entry>();
    this.#size -= runs.get(report.runId)?.size ?? 0;
    runs.delete(report.runId);
    // A stopping gateway sends an empty report, which removes its entry.
    if (report.note === "" && report.certificates.length === 0) return undefined;
    const size = 1_024 + JSON.stringify(report).length;
    if (runs.size >= MAX_OF_IDENTITY)
      return `${MAX_OF_IDENTITY} gateways report as ${identity} already; give others another identity`;
    if (this.#size + size > MAX_SIZE)
      return `the reports of all gateways take more than ${MAX_SIZE / 2 ** 20} MiB`;
    this.#size += size;
    runs.set(report.runId, { report, size, atMs: this.#options.clock.nowMs() });
    this.#entries.set(identity, runs);
    return undefined;
  }

  #sweep(): void {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs - this.#sweptAtMs < 1_000) return;
    this.#sweptAtMs = nowMs;
    for (const [identity, runs] of this.#entries) {
      for (const [runId, { atMs, size }] of runs)
        if (nowMs - atMs > GATEWAY_REPORT_TTL_MS && runs.delete(runId)) this.#size -= size;
      if (runs.size === 0) this.#entries.delete(identity);
    }
  }
}
