import { DiscoveryServiceService, ResolveRequest } from "../../src/gen/weir/v1/discovery.ts";
import { HOST } from "../proxy/subject.ts";
import { type Clients, SerialClients } from "./clients.ts";
import type { Target } from "./goodput.ts";
import { type PlainMesh, type SecureMesh, SITE } from "./mesh.ts";
import { type Http2Request, MultiplexedClients } from "./multiplexed-clients.ts";
import { http1, type Protocol, unaryGrpc } from "./protocols.ts";
import type { Subject } from "./subject.ts";

interface Port {
  readonly subject: Subject;
  readonly protocol: Protocol;
  readonly http2: Http2Request;
}

/** Starts the meshes that a workload needs. */
export interface Meshes {
  plain(): Promise<PlainMesh>;
  secure(protocol: "http1" | "grpc"): Promise<SecureMesh>;
}

interface Workload {
  readonly name: string;
  readonly targetIn: (meshes: Meshes) => Promise<Subject & Target>;
}

const GRPC_HEADERS = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };

const PORTS = {
  gateway: ({ gateway }) => httpPort(gateway, "https", gateway.address, SITE),
  outbound: ({ agent }) => httpPort(agent, "http", agent.address, HOST),
  inbound: ({ agent, inbound }) => httpPort(agent, "http", inbound, HOST),
  control_plane: ({ server }) => grpcPort(server),
} satisfies Record<string, (mesh: PlainMesh) => Port>;

const CLIENTS: Record<string, (port: Port) => Clients> = {
  pooled: ({ protocol }) => new SerialClients({ protocol, reusesConnections: true }),
  unpooled: ({ protocol }) => new SerialClients({ protocol, reusesConnections: false }),
  multiplexed: ({ http2 }) => new MultiplexedClients(http2),
};

/** Each kind of port with each kind of client. */
const DIRECT: readonly Workload[] = Object.entries(PORTS).flatMap(([portName, portIn]) =>
  Object.entries(CLIENTS).map(([clientName, clientsOf]) => ({
    name: `${portName}_${clientName}`,
    async targetIn(meshes: Meshes) {
      const port = portIn(await meshes.plain());
      return { ...port.subject, clients: clientsOf(port) };
    },
  })),
);

/** HTTP/2 requests that never repeat a path, as in a REST API. */
const UNIQUE_PATHS: readonly Workload[] = (["gateway", "outbound"] as const).map((portName) => ({
  name: `${portName}_unique_paths`,
  async targetIn(meshes: Meshes) {
    const { subject, http2 } = PORTS[portName](await meshes.plain());
    return { ...subject, clients: new MultiplexedClients({ ...http2, hasUniquePath: true }) };
  },
}));

/** The clients call through two agents with mutual TLS, of which one is overloaded. */
const SECURE: readonly Workload[] = [
  throughAgents("inbound_mtls_http1", "callee", "http1"),
  throughAgents("inbound_mtls_grpc", "callee", "grpc"),
  throughAgents("outbound_mtls_grpc", "caller", "grpc"),
];

/** All workloads, in the order in which they run. */
export const WORKLOADS: readonly Workload[] = [...DIRECT, ...UNIQUE_PATHS, ...SECURE];

function throughAgents(name: string, side: keyof SecureMesh, protocol: "http1" | "grpc"): Workload {
  return {
    name,
    async targetIn(meshes) {
      const mesh = await meshes.secure(protocol);
      const { http2 } = httpPort(mesh.caller, "http", mesh.caller.address, HOST);
      const headers = { ...http2.headers, ...GRPC_HEADERS };
      const call = { ...http2, headers, body: Buffer.alloc(5), grpcDeadlineMs: 1_000 };
      return { ...mesh[side], clients: new MultiplexedClients(protocol === "grpc" ? call : http2) };
    },
  };
}

function httpPort(subject: Subject, scheme: string, address: string, host: string): Port {
  const http2 = { origin: `${scheme}://${address}`, headers: { ":authority": host } };
  return { subject, protocol: http1(address, host, scheme === "https"), http2 };
}

function grpcPort(subject: Subject): Port {
  const { address } = subject;
  const request = { ...ResolveRequest.decode(new Uint8Array()), service: "echo" };
  const message = ResolveRequest.encode(request).finish();
  const body = Buffer.of(0, 0, 0, 0, message.length, ...message);
  const headers = {
    ":scheme": "http",
    ":path": DiscoveryServiceService.resolve.path,
    ":authority": address,
    ...GRPC_HEADERS,
  };
  const http2 = { origin: `http://${address}`, headers, body };
  return { subject, protocol: unaryGrpc(address, headers, body), http2 };
}
