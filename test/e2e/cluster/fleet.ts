import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { instanceKeyOf, type RegistrationTruth } from "../../support/registry/mesh-truth.ts";
import type { Stage } from "../harness/stage.ts";
import type {
  FleetCommand,
  FleetReport,
  FleetWorkerEvent,
  InstanceProcess,
} from "./fleet-protocol.ts";

const WORKER = fileURLToPath(new URL("fleet-worker.ts", import.meta.url));

/** The time until a deregistering process exits. A stopping client waits 2 s for a response. */
const GOODBYE_MS = 3_000;

export interface FleetOptions {
  /** The host on which instances listen. */
  readonly host: string;
  /** The replica addresses of each client. */
  readonly clients: readonly (readonly string[])[];
  readonly leaseMs: number;
}

/** Runs all instances of a test in a worker process, and records their expected state in `RegistrationTruth`. */
export class InstanceFleet {
  readonly clientCount: number;
  /** Descriptions of the registrations that a server ended unexpectedly. */
  readonly wronged: string[] = [];
  readonly #truth: RegistrationTruth;
  readonly #child: ChildProcess;
  readonly #clientOf = new Map<string, number>();
  readonly #registrations = new Map<string, InstanceProcess>();
  /** The current registration id by client and instance. A client has one process per instance. */
  readonly #keptBy = new Map<string, string>();
  readonly #attachedTo = new Map<number, string>();
  /** The superseded registrations whose clients have not been notified yet. */
  readonly #untold = new Set<string>();
  readonly #timers = new Set<NodeJS.Timeout>();

  constructor(stage: Stage, truth: RegistrationTruth, options: FleetOptions) {
    this.#truth = truth;
    this.clientCount = options.clients.length;
    this.#child = stage.script("fleet", WORKER, []).child;
    this.#child.on("message", (message) => {
      for (const event of (message as FleetReport).events) this.#hear(event);
    });
    stage.onClose(() => {
      for (const timer of this.#timers) clearTimeout(timer);
      return undefined;
    });
    this.#send({ type: "start", ...options });
  }

  /** Starts and registers these instances, superseding any current holders of their ids. */
  register(client: number, registrations: readonly InstanceProcess[]): void {
    for (const registration of registrations) {
      const { registrationId } = registration;
      const slot = `${client} ${instanceKeyOf(registration)}`;
      const former = this.#keptBy.get(slot);
      this.#keptBy.set(slot, registrationId);
      // The same client replaces the former process, so that process gets no "superseded" notification.
      if (former !== undefined) this.#end(former);
      this.#truth.starting(registration);
      this.#clientOf.set(registrationId, client);
      this.#registrations.set(registrationId, registration);
    }
    this.#send({ type: "register", client, registrations });
  }

  /** Deregisters an instance. Its process exits after the confirmation, or after a timeout. */
  deregister({ registrationId }: Pick<InstanceProcess, "registrationId">): void {
    const registration = this.#registrations.get(registrationId);
    const client = this.#clientOf.get(registrationId);
    if (registration === undefined || client === undefined) return;
    this.#truth.leaving(registrationId);
    this.#send({ type: "deregister", client, registration });
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      this.#end(registrationId);
    }, GOODBYE_MS);
    this.#timers.add(timer);
  }

  health({ registrationId }: Pick<InstanceProcess, "registrationId">, isHealthy: boolean): void {
    const registration = this.#registrations.get(registrationId);
    const client = this.#clientOf.get(registrationId);
    if (registration === undefined || client === undefined) return;
    this.#truth.touched(registration);
    this.#send({ type: "health", client, registration, isHealthy });
  }

  /** The replica that an instance's client is attached to; `""` for none. */
  replicaOf({ registrationId }: Pick<InstanceProcess, "registrationId">): string {
    return this.attachedTo(this.#clientOf.get(registrationId) ?? -1);
  }

  attachedTo(client: number): string {
    return this.#attachedTo.get(client) ?? "";
  }

  clientOf({ registrationId }: Pick<InstanceProcess, "registrationId">): number {
    return this.#clientOf.get(registrationId) ?? 0;
  }

  /** The number of superseded registrations whose clients have not been notified. */
  get untoldCount(): number {
    return this.#untold.size;
  }

  #hear(event: FleetWorkerEvent): void {
    switch (event.type) {
      case "attached":
        this.#attachedTo.set(event.client, event.replicaId);
        return;
      case "deregistered":
        this.#truth.gone(event.registrationId);
        this.#end(event.registrationId);
        return;
      case "status":
        if (event.status === "registered") this.#registered(event.registrationId);
        if (event.status === "superseded" || event.status === "evicted") {
          this.#toldToStop(event.registrationId, event.status);
        }
    }
  }

  #registered(registrationId: string): void {
    for (const loser of this.#truth.live(registrationId)) {
      // Expect a notification only for a superseded process that has not deregistered yet.
      if (this.#registrations.has(loser.registrationId)) this.#untold.add(loser.registrationId);
    }
  }

  #toldToStop(registrationId: string, status: string): void {
    const phase = this.#truth.phaseOf(registrationId);
    if (phase === "live" || phase === "starting") {
      this.wronged.push(`${registrationId} was told that it is ${status}, and it is ${phase}`);
    }
    this.#end(registrationId);
  }

  #end(registrationId: string): void {
    const registration = this.#registrations.get(registrationId);
    this.#registrations.delete(registrationId);
    this.#untold.delete(registrationId);
    if (registration === undefined) return;
    this.#send({ type: "end", client: this.#clientOf.get(registrationId) ?? 0, registration });
  }

  #send(command: FleetCommand): void {
    if (this.#child.connected) this.#child.send(command);
  }
}
