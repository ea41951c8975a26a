import { createServer, type RequestListener, type Server } from "node:http";
import { connect } from "node:net";
import type { MeshIdentity } from "../../../src/identity/mesh-identity.ts";
import { ReachabilityMonitor } from "../../../src/proxy/health/reachability.ts";
import { EndpointPools } from "../../../src/proxy/relay/endpoint-pools.ts";
import {
  ProxyListener,
  type ProxyListenerOptions,
} from "../../../src/proxy/relay/proxy-listener.ts";
import {
  type OutboundHandlerOptions,
  OutboundRequestHandler,
  type ServiceLookup,
} from "../../../src/proxy/request/request-path.ts";
import { SessionAffinity } from "../../../src/proxy/request/sessions.ts";
import { AccessLog } from "../../../src/proxy/telemetry/access-log.ts";
import { AllowedSockets } from "../../../src/proxy/upstream/allowed-sockets.ts";
import { poolKey } from "../../../src/proxy/upstream/attempt-target.ts";
import {
  type ServiceSettings,
  UpstreamService,
} from "../../../src/proxy/upstream/upstream-service.ts";
import { type PathRoute, routeTable } from "../../../src/routing/core/match.ts";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import type { Address, Protocol } from "../../../src/shared/core/instance.ts";
import { withMeshTlsMark } from "../../../src/shared/core/mesh-tls.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { tcpProber } from "../../../src/shared/probe/tcp-prober.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { createSessionSigner } from "../../../src/shared/tls/session-signer.ts";
import { seededRandom } from "../determinism/seeded-random.ts";
import { Fixture } from "../harness/fixture.ts";
import { freeAddress, freePort, listenOnFreePort } from "../harness/free-port.ts";
import { endpointNamed } from "./loads.ts";

/** A real agent data path over loopback sockets, with one service, `orders`. */
export interface TestProxy {
  readonly address: string;
  readonly port: number;
  readonly url: string;
  readonly listener: ProxyListener;
  readonly pools: EndpointPools;
  readonly admission: AdmissionQueues;
  readonly path: OutboundRequestHandler;
  readonly service: UpstreamService;
  readonly accessLines: object[];
  retire(id: string): void;
  stop(): Promise<void>;
}

export interface TestProxyOptions {
  readonly settings?: Partial<ServiceSettings>;
  readonly routes?: readonly PathRoute[];
  readonly maxInFlight?: number;
  readonly listen?: string;
  readonly takeOver?: boolean;
  /** If set, the proxy connects to all endpoints with mutual TLS. */
  readonly identity?: MeshIdentity | undefined;
  readonly listener?: Partial<ProxyListenerOptions>;
  readonly handler?: Partial<OutboundHandlerOptions>;
}

/** The timeouts only end what hangs. A test that depends on a timeout sets its own. */
const SETTINGS: ServiceSettings = {
  policy: "round_robin",
  connectTimeoutMs: 60_000,
  requestTimeoutMs: 60_000,
  idleTimeoutMs: 60_000,
  retryAttempts: 2,
  maxConnectionsPerEndpoint: 64,
};

/** The fixture stops the proxy, unless the test does so earlier. */
export async function startProxy(
  endpoints: readonly Endpoint[],
  options: TestProxyOptions = {},
): Promise<TestProxy> {
  const settings = { ...SETTINGS, ...options.settings };
  const sockets = new AllowedSockets(["/"]);
  const service = new UpstreamService(serviceKey("default", "orders"), settings, sockets);
  const { identity } = options;
  service.transport.update(identity?.trust().mode);
  const marked = (one: Endpoint) => ({ ...one, metadata: withMeshTlsMark(one.metadata) });
  service.update(identity === undefined ? endpoints : endpoints.map(marked));
  const accessLines: object[] = [];
  const random = seededRandom(7);
  const pools = new EndpointPools(identity);
  const ejections = new ReachabilityMonitor({
    clock: systemClock,
    random,
    prober: tcpProber,
    retirePool: (key) => pools.retire(key),
  });
  const path = new OutboundRequestHandler({
    clock: systemClock,
    random,
    table: tableOf(service),
    routes: routeTable("default", options.routes ?? []),
    accessLog: new AccessLog(logTo(accessLines), "all"),
    ejections,
    sessions: new SessionAffinity(createSessionSigner(undefined)),
    ...(options.maxInFlight === undefined ? {} : { maxInFlight: options.maxInFlight }),
    ...options.handler,
  });
  const admission = new AdmissionQueues();
  const listener = new ProxyListener({ handler: path, pools, admission, ...options.listener });
  const address = await listener.listen(options.listen ?? (await freeAddress()), {
    takeOver: options.takeOver ?? false,
  });
  const stop = async (): Promise<void> => {
    await listener.stop(0);
    ejections.stop();
    pools.destroy();
  };
  Fixture.current.defer(stop);
  return {
    address,
    port: Number(address.slice(address.lastIndexOf(":") + 1)),
    url: `http://${address}`,
    listener,
    pools,
    admission,
    path,
    service,
    accessLines,
    retire: (id) => pools.retire(poolKey(service.key, id, `${id}-run`)),
    stop,
  };
}

/** A proxy to one endpoint on each port. */
export function proxyToPorts(
  ports: readonly number[],
  options?: TestProxyOptions,
  protocol?: Protocol,
): Promise<TestProxy> {
  return startProxy(
    ports.map((port, index) => endpointAtPort(`orders-${index}`, port, undefined, protocol)),
    options,
  );
}

function tableOf(service: UpstreamService): ServiceLookup {
  const lookup = (namespace: string, name: string): UpstreamService | undefined =>
    serviceKey(namespace, name) === service.key ? service : undefined;
  return { lookup, waitFor: async (namespace, name) => lookup(namespace, name) };
}

function logTo(lines: object[]) {
  const keep = (fields: object) => void lines.push(fields);
  return { debug: keep, info: keep, warn: keep, error: keep };
}

export function endpointAtPort(
  id: string,
  port: number,
  address?: Address,
  protocol: Protocol = "http1",
): Endpoint {
  const ports = [{ name: "http", port, protocol }];
  return endpointNamed(id, { registrationId: `${id}-run`, ports, ...(address && { address }) });
}

/** A real HTTP server on a free port. The fixture stops it, unless the test does so earlier. */
export async function startServer(
  listener: RequestListener,
): Promise<{ server: Server; port: number; stop(): Promise<void> }> {
  const server = createServer(listener);
  const port = await listenOnFreePort(server);
  const stop = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    });
  Fixture.current.defer(() => server.listening && stop());
  return { server, port, stop };
}

/** A port that refuses connections until the test ends. */
export function closedPort(): Promise<number> {
  return freePort();
}

/** Sends bytes and resolves with everything received until the other side closes. */
export function sendRaw(port: number, bytes: string | Buffer): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1");
    let received = "";
    socket.setEncoding("latin1");
    socket.on("data", (text) => {
      received += text;
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(received));
    socket.write(bytes);
  });
}
