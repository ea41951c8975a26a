import type { AttemptEvidence } from "../../telemetry/core/health/attempt-evidence.ts";
import type { PathEvidence } from "../../telemetry/core/health/machine-paths.ts";
import type { LossEvidence } from "../../telemetry/core/health/packet-losses.ts";
import type { TrafficIncidents } from "../../telemetry/core/health/service-health.ts";
import type {
  CallEvidence,
  CallerEvidence,
} from "../../telemetry/core/health/traffic-breakdown.ts";

/** What a replica knows about the troubled parts of the mesh. Services are named as on the command line. */
export interface MeshEvidence {
  readonly services: readonly ServiceEvidence[];
  readonly paths: readonly PathEvidence[];
  readonly losses: readonly LossEvidence[];
  /** Lists the instances in service on these machines. It reads every instance, so call it only for suspect machines. */
  readonly census: (machines: ReadonlySet<string>) => MachineCensus;
}

export interface MachineCensus {
  readonly residents: readonly Resident[];
  readonly machineCount: number;
}

export interface Resident {
  readonly service: string;
  readonly id: string;
  readonly machine: string;
  /** Whether the instance's heartbeats are overdue. */
  readonly isSilent: boolean;
  readonly isUnhealthy: boolean;
  readonly ageMs: number;
}

export interface ServiceEvidence {
  readonly name: string;
  /** Whether the service has no usable instance, or does not exist. */
  readonly isDown: boolean;
  /** The time since an instance of the service last changed its state; `undefined` if that is no longer known. */
  readonly lastChangeAgoMs?: number | undefined;
  readonly hasBrokenRoute: boolean;
  readonly isTcp: boolean;
  readonly incidents: TrafficIncidents;
  readonly calls: CallEvidence;
  readonly callers: readonly CallerEvidence[];
  /** The instances that callers have recently used, and those that are unhealthy, silent or expired. */
  readonly instances: readonly InstanceEvidence[];
  /** The time since the oldest instance registered. It is infinite if an instance has recently left. */
  readonly ageMs: number;
  /** The recent changes of resources that apply to the service, newest first. */
  readonly changes: readonly ResourceChange[];
  /** Set if the last instance that left has crashed. */
  readonly crash?:
    | { readonly instance: string; readonly reason: string; readonly agoMs: number }
    | undefined;
}

export interface InstanceEvidence extends AttemptEvidence {
  /** `""` stands for the instances that are not listed singly. */
  readonly id: string;
  readonly state: "serving" | "draining" | "unhealthy" | "silent" | "expired" | "gone";
  /** The instance's address; `""` if it is unknown. */
  readonly machine: string;
  readonly version: string;
  readonly ageMs: number;
}

export interface ResourceChange {
  readonly kind: string;
  readonly name: string;
  readonly isDeleted: boolean;
  readonly agoMs: number;
}
