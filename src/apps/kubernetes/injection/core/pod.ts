import { AGENT_CONTAINER } from "../../../../shared/kubernetes/core/pod-readiness.ts";
import type { PodTrafficSpec } from "../../../../shared/kubernetes/core/traffic-fields.ts";

export interface Pod {
  readonly metadata?: {
    readonly name?: string;
    readonly generateName?: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>> | null;
    readonly annotations?: Readonly<Record<string, string>> | null;
  } | null;
  readonly spec: PodTrafficSpec & {
    readonly serviceAccountName?: string;
    readonly restartPolicy?: string;
    readonly resources?: ContainerResources | null;
    readonly readinessGates?: readonly unknown[] | null;
    readonly hostAliases?:
      | readonly { readonly ip: string; readonly hostnames?: readonly string[] }[]
      | null;
    readonly shareProcessNamespace?: boolean;
    readonly securityContext?: {
      readonly runAsUser?: number;
      readonly sysctls?: readonly { readonly name: string }[] | null;
    } | null;
    readonly terminationGracePeriodSeconds?: number;
    readonly containers: readonly Container[];
    readonly initContainers?: readonly Container[] | null;
    readonly volumes?: readonly { readonly name: string }[] | null;
  };
}

export interface Container {
  readonly name: string;
  readonly env?: readonly { readonly name: string; readonly value?: string }[] | null;
  readonly envFrom?: readonly unknown[] | null;
  readonly command?: readonly string[] | null;
  readonly args?: readonly string[] | null;
  readonly ports?: readonly ContainerPort[] | null;
  readonly lifecycle?: {
    readonly postStart?: ContainerProbe | null;
    readonly preStop?: ContainerProbe | null;
  } | null;
  readonly readinessProbe?: ContainerProbe | null;
  readonly livenessProbe?: ContainerProbe | null;
  readonly startupProbe?: ContainerProbe | null;
  readonly restartPolicy?: string;
  readonly resources?: ContainerResources | null;
  readonly securityContext?: { readonly runAsUser?: number } | null;
}

/** A probe, or a lifecycle hook, which has no timing. */
export interface ContainerProbe {
  readonly httpGet?: {
    readonly path?: string;
    readonly host?: string;
    readonly port: number | string;
    readonly scheme?: string;
    readonly httpHeaders?: readonly { readonly name: string; readonly value: string }[] | null;
  };
  readonly grpc?: { readonly port: number; readonly service?: string | null };
  readonly tcpSocket?: { readonly port: number | string; readonly host?: string };
  readonly initialDelaySeconds?: number;
  readonly periodSeconds?: number;
  readonly timeoutSeconds?: number;
  readonly successThreshold?: number;
  readonly failureThreshold?: number;
}

export type Quantities = Readonly<Record<string, string | number>>;

export interface ContainerResources {
  readonly requests?: Quantities | null | undefined;
  readonly limits?: Quantities | null | undefined;
}

export interface ContainerPort {
  readonly name?: string;
  readonly containerPort: number;
  readonly protocol?: string;
}

/** One operation of a JSON Patch (RFC 6902), with its path split into segments. `add` at an array index inserts. */
export interface JsonPatchEdit {
  readonly op: "add" | "replace" | "remove";
  readonly path: readonly (string | number)[];
  readonly value?: unknown;
}

export const CAPTURE_CONTAINER = "weir-capture";

/** The agent's port for the kubelet. */
export const PROBE_PORT = 15_003;

/** Reads `weir.mesh/NAME`. */
export function weirAnnotationOf({ metadata }: Pod, name: string): string | undefined {
  const value = metadata?.annotations?.[`weir.mesh/${name}`];
  return value === undefined ? undefined : String(value);
}

/** Returns the service that the pod's annotation names. An empty annotation means no service. */
export function annotatedService(pod: Pod): string | undefined {
  return weirAnnotationOf(pod, "service") || undefined;
}

export function isCaptured(pod: Pod): boolean {
  return weirAnnotationOf(pod, "capture") === "true";
}

/** The containers that run as long as the pod, apart from the agent. */
export function applicationContainersOf({ spec }: Pod): Container[] {
  const sidecars = (spec.initContainers ?? []).filter(
    ({ name, restartPolicy }) => restartPolicy === "Always" && name !== AGENT_CONTAINER,
  );
  return [...sidecars, ...spec.containers];
}

/** @returns `undefined` for a name that the container does not declare */
export function portNumber({ ports }: Container, port: number | string): number | undefined {
  return ports?.find(({ name }) => name === port)?.containerPort ?? (Number(port) || undefined);
}
