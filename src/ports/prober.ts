import type { StatusRange } from "../core/health/status-ranges.ts";
import type { AttemptTarget } from "./exchange.ts";

/** The Host or `:authority` of a probe, for servers that check it. */
interface NamedTarget {
  /** The same as in requests through the mesh. Defaults to host and port. */
  readonly authority?: string;
}

/** A request for `path`. */
export interface HttpProbeTarget extends NamedTarget {
  readonly kind: "http";
  readonly host: string;
  readonly port: number;
  /** With its leading slash. */
  readonly path: string;
  /** Default: GET. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, readonly string[]>>;
  readonly body?: string;
  /** The healthy statuses. Default: 200 to 399. */
  readonly statuses?: readonly StatusRange[] | undefined;
  /** Speaks TLS. Default: plaintext. */
  readonly tls?: {
    /** In the certificate. */
    readonly serverName: string;
    /** Without a look at its certificate. */
    readonly isTrusted: boolean;
  };
}

/** An accepted connection is healthy. */
export interface TcpProbeTarget {
  readonly kind: "tcp";
  readonly host: string;
  readonly port: number;
  /** The readiness of the agent's pod decides, once the port has accepted a connection. */
  readonly followsPod?: true;
}

/** `grpc.health.v1.Health/Check`; SERVING is healthy. */
export interface GrpcProbeTarget extends NamedTarget {
  readonly kind: "grpc";
  readonly host: string;
  readonly port: number;
  /** The service name in the request; `""` for the whole server. */
  readonly service: string;
}

/** How to probe an instance's health. */
export type ProbeTarget = HttpProbeTarget | TcpProbeTarget | GrpcProbeTarget;

/** The result of one probe. */
export interface ProbeResult {
  readonly ok: boolean;
  /** For people: the response, or why there was none. */
  readonly detail: string;
  /** Of an HTTP response. */
  readonly status?: number;
  readonly location?: string | undefined;
  /** The connection was refused: unlike a timeout, this proves that no process listens there. */
  readonly isRefused?: true;
  /** This process could not open a socket, which says nothing of the target. */
  readonly isUnsent?: true;
  /** It failed as a process that is still starting does. */
  readonly isStarting?: true;
}

/**
 * Probes once. Never rejects: errors are results. Ends after `timeoutMs` at the latest, or when `signal`
 * aborts, and closes its connection.
 */
export interface Prober<Target extends ProbeTarget = ProbeTarget> {
  probe(target: Target, timeoutMs: number, signal: AbortSignal): Promise<ProbeResult>;
}

/** Opens and closes a TCP connection to an application through the agent beside it. It behaves like `Prober.probe`. */
export type TunnelProber = (
  target: AttemptTarget,
  timeoutMs: number,
  signal: AbortSignal,
) => Promise<ProbeResult>;
