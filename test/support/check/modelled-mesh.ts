/** Sends modelled requests through a call graph, and reports them to a real control plane on a fake clock. */

import { onTestFinished } from "vitest";
import type { Finding } from "../../../src/api/finding.ts";
import { alarmPages } from "../../../src/apps/control-plane/alarms/alarm-views.ts";
import { AlarmMonitor } from "../../../src/apps/control-plane/alarms/alarms.ts";
import type { Alarm } from "../../../src/apps/control-plane/alarms/core/alarm.ts";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import {
  type RequestResult,
  SUCCESS_RESULT,
  TIMEOUT_RESULT,
} from "../../../src/shared/core/request-outcome.ts";
import { AttemptCounter } from "../../../src/telemetry/core/attempt-counter.ts";
import { recordLatency } from "../../../src/telemetry/core/latency-histogram.ts";
import { RequestRows } from "../../../src/telemetry/core/request-rows.ts";
import { EMPTY_OUTBOUND, type PacketCounts } from "../../../src/telemetry/core/traffic-report.ts";
import { aControlPlane, aRegisterInput, quietLog } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { metricsText } from "../telemetry/metrics-text.ts";

export const SERVER_ERROR: RequestResult = { outcome: "server_error", cause: "500" };

/** Requests go this many calls deep, which ends those in a cycle. */
const MAX_DEPTH = 4;
const TIMEOUT_MS = 5_000;
const RETRANSMISSION_MS = 210;

export interface ModelledInstance {
  readonly service: string;
  readonly id: string;
  readonly machine: string;
  readonly version: string;
}

export interface ModelledCall {
  readonly from: Pick<ModelledInstance, "service" | "machine">;
  readonly to: ModelledInstance;
  readonly operation: string;
}

/** Returns the result of a call that goes wrong, or its delay in milliseconds. */
export type ModelledFault = (call: ModelledCall) => RequestResult | number | undefined;

interface Report {
  readonly call: ModelledCall;
  readonly requests: RequestRows;
  readonly attempts: Map<string, AttemptCounter>;
  readonly packets: PacketCounts[];
}

export class ModelledMesh {
  readonly clock: FakeClock = new FakeClock();
  readonly plane: ControlPlane = aControlPlane(this.clock, { settleAfterMs: 0 });
  readonly instances: ModelledInstance[] = [];
  /** The alarms that were sent, in their order. */
  readonly sent: Alarm[] = [];
  fault: ModelledFault = () => undefined;
  /** Whether the network loses the packet of a call once. */
  losesPacket: (call: ModelledCall) => boolean = () => false;
  perSecond = 5;
  /** Whose calls an agent reports: those of its one service, of all services on its machine, or of unknown services. */
  agents: "own" | "shared" | "nameless" = "own";
  readonly #calls: Readonly<Record<string, readonly string[]>>;
  readonly #random: () => number;
  readonly monitor: AlarmMonitor;
  readonly #reports = new Map<string, Report>();

  /** @param calls the services that each service calls for one request. Clients outside the mesh call every service. */
  constructor(calls: Readonly<Record<string, readonly string[]>>, random: () => number) {
    this.#calls = calls;
    this.#random = random;
    const send = async ({ started }: { started: readonly Alarm[] }) => {
      this.sent.push(...started);
      return { isSent: true } as const;
    };
    const channels = [{ name: "webhook", severity: "warning", send } as const];
    const settings = {
      channels,
      rules: {},
      resolveAfterMs: 60_000,
      groupWaitMs: 10_000,
      name: "weir",
    };
    this.monitor = new AlarmMonitor({
      ...settings,
      plane: this.plane,
      clock: this.clock,
      log: quietLog,
    });
    onTestFinished(this.monitor.start());
    onTestFinished(() => void this.plane.stop());
  }

  start(service: string, machine: string, version = "v1"): ModelledInstance {
    const instance = { service, machine, version, id: `${service}-${this.instances.length}` };
    this.#register(instance);
    this.instances.push(instance);
    return instance;
  }

  /** A repeated registration renews the lease. */
  #register({ service, id, machine, version }: ModelledInstance): void {
    const address = { kind: "ip", value: machine } as const;
    const port = 8_000 + Number(id.split("-").at(-1));
    const ports = [{ name: "", port, protocol: "http1" } as const];
    const metadata = new Map([["version", version]]);
    this.plane.replica.register(
      aRegisterInput({ service, id, address, ports, metadata, leaseMs: 300_000 }),
    );
  }

  async run(seconds: number): Promise<void> {
    const client = { service: "", machine: "10.0.0.99" };
    for (let second = 0; second < seconds; second++) {
      for (const service of Object.keys(this.#calls))
        for (let i = 0; i < this.perSecond; i++) this.#request(client, service, 1);
      this.#report();
      if (second % 60 === 0) for (const instance of this.instances) this.#register(instance);
      this.clock.advance(1_000);
      for (let i = 0; i < 3; i++) await null;
    }
  }

  metrics(): string {
    return metricsText(alarmPages(this.monitor).metrics());
  }

  /** Returns the errors and warnings. */
  async findings(namespace = ""): Promise<Finding[]> {
    const question = { namespace, clientVersion: "", serverAddress: "", commandFlags: "" };
    return (await this.monitor.diagnose(question)).findings.filter(
      ({ severity }) => severity !== "info",
    );
  }

  #request(
    from: ModelledCall["from"],
    service: string,
    depth: number,
  ): { result: RequestResult; ms: number } {
    const candidates = this.instances.filter((one) => one.service === service);
    const to = candidates[Math.floor(this.#random() * candidates.length)];
    if (to === undefined) throw new Error(`${service} has no instance`);
    const call = { from, to, operation: this.#random() < 0.04 ? "POST /pay" : "GET /" };
    const lost = Number(this.losesPacket(call));
    const fault = this.fault(call) ?? lost * RETRANSMISSION_MS;
    let { result, ms } =
      typeof fault === "number" ? this.#serve(to, depth, fault) : { result: fault, ms: 1 };
    if (ms >= TIMEOUT_MS) [result, ms] = [TIMEOUT_RESULT, TIMEOUT_MS];
    this.#count(call, result, ms, lost);
    return { result, ms };
  }

  #serve(
    instance: ModelledInstance,
    depth: number,
    delayMs: number,
  ): { result: RequestResult; ms: number } {
    let ms = 2 + delayMs;
    for (const next of depth < MAX_DEPTH && ms < TIMEOUT_MS
      ? (this.#calls[instance.service] ?? [])
      : []) {
      const answer = this.#request(instance, next, depth + 1);
      ms += answer.ms;
      if (answer.result !== SUCCESS_RESULT) return { result: SERVER_ERROR, ms };
    }
    return { result: SUCCESS_RESULT, ms };
  }

  #count(call: ModelledCall, result: RequestResult, ms: number, lost: number): void {
    const { from, to, operation } = call;
    const { requests, attempts, packets } = this.#reports.getOrInsertComputed(
      `${from.service} ${from.machine} ${to.service}`,
      () => ({ call, requests: new RequestRows(), attempts: new Map(), packets: [] }),
    );
    packets.push({ from: from.machine, address: to.machine, sent: 1 + lost, lost });
    const row = requests.rowOf(operation, to.id, result);
    row.count++;
    if (result === SUCCESS_RESULT) recordLatency(row, ms);
    const outcome = result === SUCCESS_RESULT ? "success" : "failure";
    attempts
      .getOrInsertComputed(to.id, () => new AttemptCounter())
      .end(result.outcome === "client_error" ? "client_error" : outcome, ms);
  }

  #sourceOf({ service, machine }: ModelledCall["from"]) {
    if (service === "" || this.agents === "nameless") return { source: "" };
    const residents = this.instances.filter((one) => one.machine === machine);
    const names = [...new Set(residents.map((one) => `default/${one.service}`))].sort();
    return this.agents === "shared" && names.length > 1
      ? { source: "", possibleSources: names }
      : { source: `default/${service}` };
  }

  #report(): void {
    for (const {
      call: { from, to },
      requests,
      attempts,
      packets,
    } of this.#reports.values()) {
      const endpoints = Array.from(attempts, ([id, counts]) => ({
        ...counts,
        id,
        inFlight: 0,
        ejectedBy: 0,
      }));
      const names = { namespace: "default", service: to.service, ...this.#sourceOf(from) };
      this.plane.traffic.reported(
        { ...EMPTY_OUTBOUND, ...names, endpoints, packets, requests: requests.all },
        `${from.machine}:40000`,
      );
    }
    this.#reports.clear();
  }
}
