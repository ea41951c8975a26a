/** 700 or 7,000 silent gRPC streams through an agent, and as many through Envoy. */
import { once } from "node:events";
import { type ClientHttp2Stream, connect, createServer, type ServerHttp2Stream } from "node:http2";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { freePort } from "../../../test/support/harness/free-port.ts";
import { serveLocally } from "../../../test/support/harness/local-server.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { SPEAKS_HTTP2, startEnvoy } from "../../proxy/envoy.ts";
import { http } from "../clients/http.ts";
import type { Metered } from "../meters.ts";
import { idleFor, type Scene, type Setup } from "../row.ts";

export const IDLE_STREAMS = "idle_streams";

const USUAL_CONNECTIONS = 10;
const STREAMS_PER_CONNECTION = 70;

/** An agent allows one service only a part of its requests in flight. */
const SERVICES = ["prices", "stock", "offers", "reviews"];

/** Envoy would otherwise refuse streams beyond 1,024. */
const NO_BREAKERS = {
  circuit_breakers: { thresholds: [{ max_requests: 100_000, max_pending_requests: 100_000 }] },
};

/** Envoy flushes its statistics this often, so each round includes that work once. */
const ROUND_MS = 5_000;

const GRPC = { "content-type": "application/grpc" };

interface Streams extends Setup {
  readonly streams: readonly ClientHttp2Stream[];
}

/** Resolves when the backend has responded to each stream. */
async function openStreams(proxy: string, connections: number): Promise<ClientHttp2Stream[]> {
  const streams: ClientHttp2Stream[] = [];
  for (let i = 0; i < connections; i++) {
    const session = connect(`http://${proxy}`).on("error", () => undefined);
    Fixture.current.defer(() => session.destroy());
    const open = async (_: unknown, n: number): Promise<ClientHttp2Stream> => {
      const target = {
        ":authority": `${SERVICES[n % SERVICES.length]}.weir`,
        ":path": "/shop.Feed/Watch",
      };
      const stream = session.request({ ":method": "POST", ...target, ...GRPC, te: "trailers" });
      const [headers] = await once(stream.on("error", () => undefined).resume(), "response");
      if (headers["x-backend"] === undefined)
        throw new Error(`a stream was refused: ${JSON.stringify(headers)}`);
      return stream;
    };
    streams.push(...(await Promise.all(Array.from({ length: STREAMS_PER_CONNECTION }, open))));
  }
  return streams;
}

export const STREAMS: Scene<Streams> = {
  name: "silent streams; the first run fetches Envoy",
  async start({ product, scale }) {
    const backend = await serveLocally(
      createServer({ maxSessionMemory: 1_000 }).on("stream", (stream: ServerHttp2Stream) =>
        stream.on("error", () => undefined).respond({ ...GRPC, "x-backend": "yes" }),
      ),
    );
    const ports = [{ port: backend.port, protocol: "grpc" }];
    const instances = SERVICES.map((service) => ({
      service,
      address: "127.0.0.1",
      ports,
      probe: { none: true },
    }));
    const server = await product.startServer();
    const agent = await product.startProxy("agent", server.address, { instances }, false);
    await waitUntil("the services are registered", () => http(agent.admin, "/serving"));
    const processes = new Map<string, Metered[]>([["agent", [agent]]]);
    const streams = await openStreams(agent.address, USUAL_CONNECTIONS * scale);
    const envoy = await inTurn(async () =>
      startEnvoy([backend.address], [await freePort()], { ...SPEAKS_HTTP2, ...NO_BREAKERS }),
    );
    Fixture.current.defer(envoy.stop);
    processes.set("envoy", [envoy]);
    streams.push(...(await openStreams(envoy.address, USUAL_CONNECTIONS * scale)));
    return { processes, streams };
  },
  phases: [
    {
      rows: [
        {
          name: IDLE_STREAMS,
          kind: "flat",
          serving: ["agent"],
          peers: ["envoy"],
          rhythm: idleFor(ROUND_MS),
          async verify({ streams }) {
            const ended = streams.filter((stream) => stream.readableEnded || stream.closed).length;
            if (ended > 0) throw new Error(`${ended} of ${streams.length} streams have ended`);
          },
        },
      ],
    },
  ],
};

let lastStart: Promise<unknown> = Promise.resolve();

/** The first start installs Envoy, which two starts must not do at the same time. */
function inTurn<T>(start: () => Promise<T>): Promise<T> {
  const started = lastStart.then(start, start);
  lastStart = started;
  return started;
}
