/** The fleet's worker process. Each instance is an HTTP server on its own port, and a few clients register them all. */
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { grpcAttachSource } from "../../../src/client/grpc/attach-client.ts";
import type { LocalInstance } from "../../../src/client/local-instance.ts";
import { RegistrationClient } from "../../../src/client/registration-client.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import { NO_LOCALITY, NO_METADATA } from "../../../src/shared/core/instance.ts";
import type { InstanceId } from "../../../src/shared/core/names.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import type {
  FleetCommand,
  FleetReport,
  FleetWorkerEvent,
  InstanceProcess,
} from "./fleet-protocol.ts";
import { observeAttachSource } from "./observed-attach.ts";

/** Events are batched for this long to reduce the messaging cost. */
const REPORT_EVERY_MS = 20;

/** The response delay of `/slow`. It matches nginx.ts, so that the same load works for both. */
const SLOW_MS = 2_000;

/** An instance's HTTP server. */
interface Listener {
  readonly server: Server;
  readonly sockets: Set<Socket>;
}

class Fleet {
  readonly #host: string;
  readonly #leaseMs: number;
  readonly #clients: RegistrationClient[];
  readonly #compatListeners = new Map<string, Listener>();
  readonly #names = new Map<number, string>();
  /** The registration id that the test assigned, by client and instance key. */
  readonly #processes = new Map<string, string>();
  #nextId = "";
  #events: FleetWorkerEvent[] = [];

  /** One HTTP server handles the connections of all ports. */
  readonly #http = createHttpServer((request, response) => {
    const name = this.#names.get(request.socket.localPort ?? 0) ?? "";
    request.resume();
    const answer = (): void => {
      response.writeHead(200, { "x-instance": name }).end(`${name}\n`);
    };
    if (request.url === "/slow") setTimeout(answer, SLOW_MS);
    else answer();
  });

  constructor({ host, clients, leaseMs }: Extract<FleetCommand, { type: "start" }>) {
    this.#host = host;
    this.#leaseMs = leaseMs;
    this.#clients = clients.map((replicas, client) => this.#newClient(replicas, client));
    setInterval(() => this.#report(), REPORT_EVERY_MS);
  }

  /** Opens the ports of all the instances, and then registers them. */
  async register(client: number, registrations: readonly InstanceProcess[]): Promise<void> {
    const ports = await Promise.all(registrations.map((one) => this.#open(one)));
    registrations.forEach((registration, i) => {
      this.#nextId = registration.registrationId;
      this.#processes.set(`${client} ${keyOf(registration)}`, registration.registrationId);
      this.#clients[client]?.add(this.#describe(registration, ports[i] ?? 0));
    });
  }

  deregister(client: number, registration: InstanceProcess): void {
    void this.#clients[client]?.remove(keyOf(registration));
  }

  health(client: number, registration: InstanceProcess, isHealthy: boolean): void {
    const health = isHealthy ? "healthy" : "unhealthy";
    this.#clients[client]?.healthChanged(keyOf(registration), health, "");
  }

  end(client: number, { service, id, registrationId }: InstanceProcess): void {
    const registrations = this.#clients[client];
    const isKept = registrations?.views().some((view) => view.registrationId === registrationId);
    if (isKept) void registrations?.remove(keyOf({ service, id }));
    const listener = this.#compatListeners.get(registrationId);
    this.#compatListeners.delete(registrationId);
    listener?.server.close();
    for (const socket of listener?.sockets ?? []) socket.destroy();
  }

  #newClient(replicas: readonly string[], client: number): RegistrationClient {
    const source = observeAttachSource(grpcAttachSource(), {
      attached: (replicaId) => this.#tell({ type: "attached", client, replicaId }),
      deregistered: ({ registrationId }) => this.#tell({ type: "deregistered", registrationId }),
    });
    const random = seededRandom(client + 1);
    return new RegistrationClient({
      source,
      random,
      clock: systemClock,
      log: quietLog,
      replicas: new ReplicaList(replicas, random),
      clientId: `client-${client}`,
      softwareVersion: "e2e",
      newId: () => this.#nextId,
      onChange: ({ key, registrationId, status }) => {
        const process = this.#processes.get(`${client} ${key}`) ?? registrationId;
        if (process === registrationId) this.#tell({ type: "status", registrationId, status });
        else this.#returned(client, key, process);
      },
    });
  }

  /** Removes a superseded instance that registered again under a new id. The test considers that instance stopped. */
  #returned(client: number, key: string, process: string): void {
    void this.#clients[client]?.remove(key);
    this.#tell({ type: "status", registrationId: process, status: "superseded" });
  }

  #describe({ service, id }: InstanceProcess, port: number): LocalInstance {
    return {
      key: keyOf({ service, id }),
      instance: {
        service,
        namespace: "default",
        id: id as InstanceId,
        leaseMs: this.#leaseMs,
        address: { kind: "ip", value: this.#host },
        ports: [{ name: "http", port, protocol: "http1" }],
        weight: 100,
        priority: 0,
        locality: NO_LOCALITY,
        metadata: NO_METADATA,
      },
      defaults: undefined,
      probe: undefined,
    };
  }

  async #open({ id, registrationId }: InstanceProcess): Promise<number> {
    const sockets = new Set<Socket>();
    const server = createServer((socket) => {
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
      this.#http.emit("connection", socket);
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(0, this.#host, resolve);
    });
    this.#compatListeners.set(registrationId, { server, sockets });
    const { port } = server.address() as AddressInfo;
    this.#names.set(port, id);
    return port;
  }

  #tell(event: FleetWorkerEvent): void {
    this.#events.push(event);
  }

  #report(): void {
    if (this.#events.length === 0) return;
    const report: FleetReport = { events: this.#events };
    this.#events = [];
    process.send?.(report);
  }
}

function keyOf({ service, id }: Pick<InstanceProcess, "service" | "id">): string {
  return `default/${service}/${id}`;
}

let fleet: Fleet | undefined;

process.on("message", (message) => {
  const command = message as FleetCommand;
  if (command.type === "start") fleet = new Fleet(command);
  if (command.type === "register") void fleet?.register(command.client, command.registrations);
  if (command.type === "deregister") fleet?.deregister(command.client, command.registration);
  if (command.type === "health") {
    fleet?.health(command.client, command.registration, command.isHealthy);
  }
  if (command.type === "end") fleet?.end(command.client, command.registration);
});
// Exit when the parent process dies.
process.on("disconnect", () => process.exit(0));
