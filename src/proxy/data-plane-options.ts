import type { ConnectionChange } from "../client/connection-loop.ts";
import type { RegistrationView } from "../client/local-registration.ts";
import type { AgentHello } from "../client/watch-source.ts";
import type { PathRoute } from "../routing/core/match.ts";
import type { Upstream } from "../routing/core/upstream.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import type {
  ClosedPort,
  DockerProblem,
  ProtocolMismatch,
  SetupWarning,
} from "../shared/core/status-report.ts";
import type { PodNames } from "../shared/network/pod-names.ts";
import type { AgentTapRequest, AgentTapResponse } from "../telemetry/core/tap/tap.ts";
import type { ServiceTraffic } from "../telemetry/core/traffic-report.ts";
import type { DataPlaneConfig } from "./settings.ts";
import type { AccessLog } from "./telemetry/access-log.ts";
import type { Tracer } from "./telemetry/request-trace.ts";

export interface DataPlaneOptions {
  /** Returns an id that is unique among agents. */
  readonly id: () => string;
  readonly config: DataPlaneConfig;
  readonly routes: readonly PathRoute[];
  /** The host names that the routes accept, besides IP addresses and `localhost`; `*` for all. Default: none. */
  readonly routeHosts?: readonly string[];
  /** Addresses that map to services. Default: none. */
  readonly upstreams?: readonly Upstream[];
  /** Whether Kubernetes DNS names also map to services. Default: `false`. */
  readonly isInPod?: boolean;
  readonly podNames?: PodNames;
  /** See `RouteTable`. Default: `false`. */
  readonly routesByConnection?: boolean;
  /** Default: requests are not logged. */
  readonly accessLog?: AccessLog;
  /** Returns the addresses of this process's metrics endpoints. Default: none. */
  readonly metrics?: () => Pick<AgentHello, "metricsAddress" | "meshMetricsAddress">;
  /** For a gateway: the first of its configured Routes, which names the gateway in reports. */
  readonly gatewayRoute?: ServiceKey | undefined;
  readonly program?: AgentHello["program"];
  /** Networks of proxies whose X-Forwarded-For is trusted. Default: none. */
  readonly trustForwardedFor?: readonly string[];
  /** Forwards requests of local programs to hosts outside the mesh. Default: `false`. */
  readonly passesOutside?: boolean;
  /** With `passesOutside`, responds to those requests with 403 instead. Default: `false`. */
  readonly refusesOutside?: boolean;
  /** Default: no spans are written. */
  readonly tracing?: Tracer | undefined;
  /** Returns the traffic that local instances served since the last call. Default: served traffic is not reported. */
  readonly takeServed?: () => readonly ServiceTraffic[];
  /** Answers the control plane's taps. Default: this program cannot be tapped. */
  readonly taps?: {
    /** Returns the services behind this process's inbound listeners. */
    readonly served: () => readonly string[];
    readonly answer: (question: AgentTapRequest) => Promise<AgentTapResponse>;
  };
  /** The parts of the status report that only an agent knows. */
  readonly status?: {
    readonly closedPorts: () => readonly ClosedPort[];
    readonly setupWarnings: () => readonly SetupWarning[];
    readonly dockerProblems: () => readonly DockerProblem[];
    readonly mismatchOf: (instanceKey: string) => ProtocolMismatch | undefined;
  };
  readonly onRegistration?: (instance: RegistrationView) => void;
  /** Called when the Watch stream was opened or lost, or could not be opened. */
  readonly onConnection?: (news: ConnectionChange) => void;
  /** Called when the result of `whyNotListed` may have become empty. */
  readonly onListing?: () => void;
}
