import { DiscoveryServiceService, ResolveRequest } from "../../src/gen/weir/v1/discovery.ts";
import { HOST } from "../proxy/subject.ts";
import { type Clients, SerialClients } from "./clients.ts";
import type { Target } from "./goodput.ts";
import { type OverloadMesh, SITE, type Subject } from "./mesh.ts";
import { type Http2Request, MultiplexedClients } from "./multiplexed-clients.ts";
import { http1, type Protocol, unaryGrpc } from "./protocols.ts";

interface Port {
  readonly subject: Subject;
  readonly protocol: Protocol;
  readonly http2: Http2Request;
}

interface Workload {
  readonly name: string;
  readonly targetIn: (mesh: OverloadMesh) => Subject & Target;
}

const PORTS: Record<string, (mesh: OverloadMesh) => Port> = {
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
export const WORKLOADS: readonly Workload[] = Object.entries(PORTS).flatMap(([portName, portIn]) =>
  Object.entries(CLIENTS).map(([clientName, clientsOf]) => ({
    name: `${portName}_${clientName}`,
    targetIn(mesh: OverloadMesh) {
      const port = portIn(mesh);
      return { ...port.subject, clients: clientsOf(port) };
    },
  })),
);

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
