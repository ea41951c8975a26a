import { MAX_PORTS } from "../../../../shared/core/validate-instance.ts";
import { DEBUGGER_PORTS, TCP_PORTS, UDP_PORTS } from "./known-software.ts";
import { type Evidence, findEvidence, storePortsOf } from "./port-evidence.ts";
import { guestsOf, type Image, type Project, type Service } from "./project.ts";

interface ChosenPort {
  readonly port: number;
  readonly protocol: "http1" | "tcp";
  /** Whether the port is `tcp` only for lack of evidence. */
  readonly isProtocolUnknown: boolean;
}

export interface PortChoice {
  /** The most certain port comes first, because the agent waits for that one when it replaces a container. */
  readonly ports: readonly ChosenPort[];
  readonly whyNone?: "unknown" | "udp" | "too-many" | "guests";
}

/** How strongly each source shows that a port is open to other containers. A health check may use a loopback port. */
const WEIGHTS: Readonly<Record<Evidence["source"], number>> = {
  listener: 20,
  caller: 8,
  declared: 4,
  usual: 4,
  image: 2,
  // An application may append a port to `http://web`, so a scheme's default port is never enough by itself.
  scheme: 1,
  "health-check": 0,
};

/** Chooses no port when in doubt: callers then connect directly, with any protocol. */
export function choosePorts(
  service: Service,
  image: Image | undefined,
  project: Project,
): PortChoice {
  if (guestsOf(service, project).length > 0) return { ports: [], whyNone: "guests" };
  const evidence = findEvidence(service, image, project);
  // HTTP/3 on port 443 falls back to TCP.
  if (
    evidence.some(
      (one) => (one.protocol === "udp" && one.port !== 443) || UDP_PORTS.includes(one.port),
    )
  )
    return { ports: [], whyNone: "udp" };
  const ranked = [...Map.groupBy(evidence, ({ port }) => port)]
    .map(([port, all]) => ({ port, all, weight: weightOf(port, all) }))
    .filter(({ all }) => all.some(({ source }) => WEIGHTS[source] > 0))
    .sort((a, b) => b.weight - a.weight || a.port - b.port);
  if (ranked.length > MAX_PORTS) return { ports: [], whyNone: "too-many" };
  // A worker inherits EXPOSE from the image that it shares with a server.
  const mayBeWorker =
    (service.command ?? service.entrypoint) !== undefined &&
    project.services.some((other) => other !== service && other.origin === service.origin);
  if (ranked.every(({ weight }) => weight <= (mayBeWorker ? WEIGHTS.image : WEIGHTS.scheme)))
    return { ports: [], whyNone: "unknown" };
  const isDataStore = storePortsOf(service, image) !== undefined;
  return {
    ports: ranked.map(({ port, all }) => {
      const shown = all.map(({ protocol }) => protocol);
      const isTcp = isDataStore || TCP_PORTS.includes(port) || shown.includes("tcp");
      const isHttp = !isTcp && (port === 80 || shown.includes("http"));
      return { port, protocol: isHttp ? "http1" : "tcp", isProtocolUnknown: !isTcp && !isHttp };
    }),
  };
}

function weightOf(port: number, evidence: readonly Evidence[]): number {
  const sources = new Set(evidence.map(({ source }) => source));
  if (DEBUGGER_PORTS.includes(port) && !sources.has("caller")) return 0;
  return [...sources].reduce((sum, source) => sum + WEIGHTS[source], 0);
}
