import type { ConnectionNews } from "../client/connection-loop.ts";
import type { RegistrationView } from "../client/local-registration.ts";
import type { ServiceKey } from "../core/model/names.ts";
import type { PathRoute } from "../core/routing/match.ts";
import type { Upstream } from "../core/routing/upstream.ts";
import type { TapAnswer, TapQuestion } from "../core/tap/tap.ts";
import type { ServiceTraffic } from "../core/telemetry/traffic-report.ts";
import type { AgentHello } from "../ports/watch-source.ts";
import type { DataPlaneConfig } from "./settings.ts";
import type { AccessLog } from "./telemetry/access-log.ts";
import type { Tracer } from "./telemetry/request-trace.ts";

/** What a program tells its data plane. */
export interface DataPlaneOptions {
  /** Unique among agents. */
  readonly id: () => string;
  readonly config: DataPlaneConfig;
  readonly routes: readonly PathRoute[];
  /** Names under which the routes answer, besides addresses and `localhost`; `*` for all. Default: none. */
  readonly routeHosts?: readonly string[];
  /** Addresses that stand for services. Default: none. */
  readonly upstreams?: readonly Upstream[];
  /** Whether the DNS names of Kubernetes stand for services too. Default: `false`. */
  readonly isInPod?: boolean;
  /** Default: requests are not logged. */
  readonly accessLog?: AccessLog;
  /** Where its metrics are. Default: nowhere. */
  readonly metrics?: () => Pick<AgentHello, "metricsAddress" | "meshMetricsAddress">;
  /** For a gateway: its first Route. */
  readonly gatewayRoute?: ServiceKey | undefined;
  /** Networks of proxies whose X-Forwarded-For is trusted. Default: none. */
  readonly trustForwardedFor?: readonly string[];
  /** Forwards requests of local programs to hosts outside the mesh. Default: `false`. */
  readonly passesOutside?: boolean;
  /** Writes spans of requests. Default: none are written. */
  readonly tracing?: Tracer | undefined;
  /** What local instances served since the last call. Default: it is not known. */
  readonly takeServed?: () => readonly ServiceTraffic[];
  /** Answers the control plane's taps. Default: this program cannot be tapped. */
  readonly taps?: {
    /** The services of its inbound listeners. */
    readonly served: () => readonly string[];
    readonly answer: (question: TapQuestion) => Promise<TapAnswer>;
  };
  /** Called after every change of a local instance's registration. */
  readonly onRegistration?: (instance: RegistrationView) => void;
  /** Called when the Watch stream was opened or lost, or could not be opened. */
  readonly onConnection?: (news: ConnectionNews) => void;
}
