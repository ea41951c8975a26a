import type { ControlPlaneOptions } from "../../src/apps/control-plane/assemble.ts";
import type { ResourceStore } from "../../src/apps/control-plane/resources/ports/resource-store.ts";
import type { ControlPlane } from "../../src/apps/control-plane/start.ts";
import type { Random } from "../../src/core/model/random.ts";
import type { InstanceRecord } from "../../src/core/registry/record.ts";
import type { FakeBusNetwork } from "../support/replication/fake-bus-network.ts";
import type { Break } from "./breaks.ts";
import type { Ledger } from "./ledger.ts";
import type { Network } from "./network.ts";
import type { Plan } from "./plan.ts";
import type { Listeners } from "./sim-prober.ts";
import type { SimProcess } from "./sim-process.ts";
import type { Timeline } from "./timeline.ts";

/** How a feature takes part in each run of a replica. */
export interface ReplicaHooks {
  /** Changes what the replica starts with. */
  options?(options: ControlPlaneOptions, process: SimProcess): ControlPlaneOptions;
  started?(plane: ControlPlane, process: SimProcess, options: ControlPlaneOptions): void;
  /** A replica tells a client that the callers at all replicas can learn of these instances. */
  announced?(replica: string, records: readonly InstanceRecord[]): void;
}

/** What every part of a world knows of it. */
export interface SimWorld {
  readonly plan: Plan;
  readonly planted: Break | undefined;
  readonly timeline: Timeline;
  readonly random: Random;
  /** Between agents, clients and replicas. */
  readonly network: Network;
  /** Among replicas. */
  readonly bus: FakeBusNetwork;
  readonly ledger: Ledger;
  /** Outlives every process. */
  readonly resources: ResourceStore;
  readonly listeners: Listeners;
  readonly hooks: readonly ReplicaHooks[];
  /** Of the replicas. */
  readonly addresses: string[];
  newId(prefix: string): string;
  violate(what: string): void;
  say(line: string): void;
}
