/** The parts of a pod, or of a pod's template, that injection reads. */
export interface Pod {
  readonly metadata?: {
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>> | null;
    readonly annotations?: Readonly<Record<string, string>> | null;
  } | null;
  readonly spec: {
    readonly serviceAccountName?: string;
    readonly hostNetwork?: boolean;
    readonly hostAliases?:
      | readonly { readonly ip: string; readonly hostnames?: readonly string[] }[]
      | null;
    readonly securityContext?: {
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
    readonly preStop?: { readonly httpGet?: { readonly port?: unknown } } | null;
  } | null;
  readonly readinessProbe?: {
    readonly httpGet?: {
      readonly path?: string;
      readonly port: number | string;
      readonly scheme?: string;
      readonly httpHeaders?: readonly { readonly name: string; readonly value: string }[];
    };
    readonly grpc?: { readonly port: number; readonly service?: string };
    readonly tcpSocket?: { readonly port: number | string };
  } | null;
}

export interface ContainerPort {
  readonly name?: string;
  readonly containerPort: number;
  readonly protocol?: string;
}

/** One step of a JSON Patch (RFC 6902), with its path in parts. `add` at an index inserts. */
export interface Edit {
  readonly op: "add" | "replace";
  readonly path: readonly (string | number)[];
  readonly value: unknown;
}

/** On a pod: `"true"` asks for an agent, or says that it has one; `"false"` keeps `weir inject` away. */
export const AGENT_LABEL = "weir.mesh/agent";

export const AGENT_CONTAINER = "weir-agent";

export const CAPTURE_CONTAINER = "weir-capture";

/** The value of an annotation `weir.mesh/NAME`. */
export function annotationOf({ metadata }: Pod, name: string): string | undefined {
  const value = metadata?.annotations?.[`weir.mesh/${name}`];
  return value === undefined ? undefined : String(value);
}
