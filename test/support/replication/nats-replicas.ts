import { onTestFinished } from "vitest";
import { memoryStore } from "../../../src/apps/control-plane/resources/io/local-store.ts";
import { type ControlPlane, startControlPlane } from "../../../src/apps/control-plane/start.ts";
import { updateEncoder } from "../../../src/discovery/wire/update.ts";
import type { OpenAttachSession } from "../../../src/registry/attach-sessions.ts";
import { noRegistryStore } from "../../../src/registry/store/no-registry-store.ts";
import { NatsBus, type NatsBusOptions } from "../../../src/replication/bus/nats-bus.ts";
import { ReplicationWire } from "../../../src/replication/wire/replication.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { ClusterSubjects } from "../../../src/shared/nats/core/subjects.ts";
import type { Clock } from "../../../src/shared/timing/clock.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import {
  aRegisterInput,
  emptyServerHost,
  quietLog,
  testResolver,
} from "../control-plane/control-plane.ts";
import { waitUntil } from "../harness/wait-until.ts";

/** The timeout for replicas to agree. It only catches hangs. */
const LIMIT_MS = 20_000;

/** The bus subjects that `startNatsReplica` uses. */
export const TEST_SUBJECTS = new ClusterSubjects("test");

/** A control plane that reaches its peers over a real NATS server. It has no listeners. */
export interface NatsReplica {
  readonly plane: ControlPlane;
  readonly bus: NatsBus;
  /** The kinds of the bus messages that this replica rejected. */
  readonly refused: string[];
  /** Registers an instance of `orders` over a session that sends heartbeats until the test ends. */
  register(id: string, registrationId?: string, generation?: number): void;
  deregister(id: string, registrationId?: string): Promise<void>;
  /** Returns the replica's instances of `orders`, as sorted lines. */
  view(): string[];
  /** Stops the replica as if it were killed, without notifying its peers. */
  crash(): Promise<void>;
}

/** A replica that stops when the test ends. */
export function startNatsReplica(
  replicaId: string,
  options: Partial<NatsBusOptions> & { readonly servers: string[] },
): NatsReplica {
  const { clock = systemClock } = options;
  const refused: string[] = [];
  const bus = new NatsBus({
    name: replicaId,
    inboxPrefix: TEST_SUBJECTS.inboxPrefix,
    random: Math.random,
    log: quietLog,
    clock,
    ...options,
  });
  const plane = startControlPlane({
    replicaId,
    softwareVersion: "test",
    clock,
    log: quietLog,
    store: noRegistryStore,
    resourceStore: memoryStore(clock),
    encoder: updateEncoder,
    resolver: testResolver,
    host: emptyServerHost,
    settleAfterMs: 1_000,
    cluster: {
      bus,
      codec: new ReplicationWire("test", ({ kind }) => void refused.push(kind)),
      subjects: TEST_SUBJECTS,
      address: `${replicaId}:7400`,
      random: Math.random,
    },
  });
  const beats: (() => void)[] = [];
  const end = async (): Promise<void> => {
    for (const stop of beats.splice(0)) stop();
    await bus.close();
    await plane.stop();
  };
  onTestFinished(end);
  return {
    plane,
    bus,
    refused,
    register(id, registrationId = `r-${id}`, generation = 1) {
      const session = plane.replica.attach(id, { notice() {}, drain() {}, end() {} });
      session.register(
        aRegisterInput({ id, registrationId: registrationId as RegistrationId, generation }),
      );
      session.flush();
      beats.push(beating(session, clock));
    },
    async deregister(id, registrationId = `r-${id}`) {
      await plane.replica.deregister({
        service: "default/orders" as never,
        instanceId: id as never,
        registrationId: registrationId as never,
      });
    },
    view: () => viewOf(plane),
    crash: end,
  };
}

/** Waits until all replicas serve the same instances, which must equal `wanted` if it is given. */
export async function waitForAgreement(
  replicas: readonly NatsReplica[],
  wanted?: readonly string[],
) {
  const views = () => replicas.map((replica) => `${replica.view()}`);
  const isAgreed = () => {
    const [first, ...others] = views();
    return others.every((one) => one === first) && (wanted ?? first)?.toString() === first;
  };
  await waitUntil(`all serve ${wanted ?? "the same"}`, isAgreed, { timeoutMs: LIMIT_MS }).catch(
    (cause) => {
      throw new Error(`${cause.message}, but: ${views().join(" | ")}`, { cause });
    },
  );
}

/** Sends heartbeats often enough that a lease of 15 s is never overdue. */
function beating(session: OpenAttachSession, clock: Clock): () => void {
  let cancel = (): void => undefined;
  const next = (): void => {
    cancel = clock.after(3_000, () => {
      session.beat();
      next();
    });
  };
  next();
  return () => cancel();
}

function viewOf({ replica }: ControlPlane): string[] {
  const service = replica.registry.services.get("default/orders" as never);
  const lines = Array.from(service?.records.values() ?? [], ({ instance, endpoint }) => {
    const { id, registrationId, generation } = instance;
    return `${id}=${registrationId}.${generation} ${endpoint.state}`;
  });
  return lines.sort();
}
