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
  secure(protocol: "http1" | "http2"): Promise<SecureMesh>;
}

interface Workload {
  readonly name: string;
  readonly targetIn: (meshes: Meshes) => Promise<Subject & Target>;
}

const PORTS: Record<string, (mesh: PlainMesh) => Port> = {
  gateway: ({ gateway }) => httpPort(gateway, "https", gateway.address, SITE),
  outbound: ({ agent }) => httpPort(agent, "http", agent.address, HOST),
  inbound: ({ agent, inbound }) => httpPort(agent, "http", inbound, HOST),
  control_plane: ({ server }) => grpcPort(server),
};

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

/** The clients reach the overloaded inbound ports through an agent that has CPU time to spare. */
const THROUGH_CALLER = (["http1", "http2"] as const).map(
  (protocol): Workload => ({
    name: `inbound_mtls_${protocol}`,
    async targetIn(meshes) {
      const { caller, callee } = await meshes.secure(protocol);
      const { http2 } = httpPort(caller, "http", caller.address, HOST);
      return { ...callee, clients: new MultiplexedClients(http2) };
    },
  }),
);

/** All workloads, in the order in which they run. */
export const WORKLOADS: readonly Workload[] = [...DIRECT, ...THROUGH_CALLER];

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
    ":method": "POST",
    ":scheme": "http",
    ":path": DiscoveryServiceService.resolve.path,
    ":authority": address,
    "content-type": "application/grpc",
    te: "trailers",
  };
  const http2 = { origin: `http://${address}`, headers, body };
  return { subject, protocol: unaryGrpc(address, headers, body), http2 };
}
