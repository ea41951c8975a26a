/** Agents that watch three services each and, once told so, tell every second what they sent. */
import { NO_LOCALITY } from "../../src/core/model/instance.ts";
import type { RegistrationId } from "../../src/core/model/names.ts";
import { connectApi } from "../../src/io/grpc/client/api-client.ts";
import { grpcWatchSource } from "../../src/io/grpc/client/watch-client.ts";
import type { WatchStream } from "../../src/ports/watch-source.ts";
import { anInstance } from "../../test/support/builders.ts";
import { trafficOf } from "./traffic.ts";

const SERVICES = ["orders", "carts", "users"];
const ENDPOINTS = 4;

interface Order {
  readonly address: string;
  readonly agents: number;
}

const source = grpcWatchSource();
const streams: WatchStream[] = [];

async function open({ address, agents }: Order): Promise<void> {
  const api = connectApi(address);
  for (const service of SERVICES) {
    const registrationId = `${service}-process` as RegistrationId;
    const instance = anInstance({ id: service, service, leaseMs: 300_000, registrationId });
    await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  }
  for (let i = 0; i < agents; i++) {
    streams.push(openOne(address, `agent-${i}`));
    // All at once would overflow the server's queue of connections.
    if (i % 50 === 49) await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

function openOne(address: string, agentId: string): WatchStream {
  const about = { isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "bench" };
  const stream = source.open(
    { name: address, address },
    { agentId, ...about },
    {
      welcome() {
        const names = SERVICES.map((service) => ({ namespace: "default", service }));
        stream.subscribe(
          false,
          names.map((name) => ({ ...name, resume: undefined })),
        );
      },
      update(update) {
        const { type, namespace, service, version } = update;
        const chunk = update.type === "endpoints" ? update.chunk : 0;
        const nonce = { type, namespace, service, version, chunk };
        stream.acknowledge([{ nonce, rejected: [], digestMismatch: false, held: false }]);
      },
      heartbeat() {},
      drain() {},
      end({ message }) {
        throw new Error(`the stream of ${agentId} ended: ${message}`);
      },
    },
  );
  return stream;
}

function report(): void {
  const traffic = SERVICES.map((service) => trafficOf(service, "default/web", ENDPOINTS));
  for (const [i, stream] of streams.entries()) {
    setTimeout(
      () => setInterval(() => stream.reportTraffic(traffic), 1_000),
      (i * 1_000) / streams.length,
    );
  }
}

process.on("message", (order: Order | "report") => {
  if (order === "report") report();
  else void open(order);
});
