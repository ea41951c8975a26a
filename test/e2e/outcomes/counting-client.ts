import { Client, credentials, status } from "@grpc/grpc-js";
import { type Dispatcher, Pool, request } from "undici";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";
import type { InstanceBehaviour, OutcomeTestCase } from "./situations.ts";

/** The client timeout for hanging requests, longer than the 1 s Route timeout. Other requests get 60 s. */
const PATIENCE_MS = 2_500;

function patienceFor(behaviour: InstanceBehaviour): number {
  return behaviour === "Hang" ? PATIENCE_MS : 60_000;
}

/** Maps each HTTP status to an outcome. In this run, a status comes from either the mesh or the instances. */
const BY_STATUS: Readonly<Record<number, string>> = {
  200: "success",
  404: "client_error",
  500: "server_error",
  403: "refused",
  429: "refused",
  502: "no_response",
  503: "no_response",
  504: "no_response",
};
const BY_CODE: Readonly<Record<number, string>> = {
  [status.OK]: "success",
  [status.NOT_FOUND]: "client_error",
  [status.INTERNAL]: "server_error",
  [status.PERMISSION_DENIED]: "refused",
  [status.RESOURCE_EXHAUSTED]: "refused",
  [status.CANCELLED]: "abandoned",
  [status.UNAVAILABLE]: "no_response",
  [status.DEADLINE_EXCEEDED]: "no_response",
};

export interface CallerEntryPoints {
  /** The agent's address, as `HOST:PORT`. */
  readonly agent: string;
  readonly gateway: string;
  readonly dispatcher: Dispatcher;
}

let lastId = 0;

/** Sends the requests of one test case, and counts their outcomes as the ground truth. */
export class CountingClient {
  readonly cell: OutcomeTestCase;
  counts: Record<string, number> = {};
  inFlight = 0;
  readonly #send: (behaviour: InstanceBehaviour, id: string) => Promise<string>;
  readonly close: () => void;
  #sentCount = 0;

  constructor(cell: OutcomeTestCase, listeners: CallerEntryPoints) {
    this.cell = cell;
    const { service, way, protocol } = cell;
    const host = way === "gateway" ? `${service}.test` : `${service}.weir`;
    if (protocol === "grpc") {
      const target = way === "library" ? `weir:${service}` : listeners[way];
      const options = { "grpc.default_authority": host, "grpc.enable_http_proxy": 0 };
      const client = new Client(target, credentials.createInsecure(), options);
      this.#send = (behaviour, id) => call(client, behaviour, id);
      this.close = () => client.close();
      return;
    }
    const pool = way === "library" ? undefined : new Pool(`http://${listeners[way]}`);
    const origin = way === "library" ? host : listeners[way];
    const options = { dispatcher: pool ?? listeners.dispatcher, headers: { host } };
    this.#send = (behaviour, id) =>
      get(`http://${origin}/${behaviour}/${id}`, options, patienceFor(behaviour));
    this.close = () => void pool?.destroy();
  }

  async next(): Promise<void> {
    const { situation, shape } = this.cell;
    // Sparse traffic uses the pattern's last behaviour for every second request, which keeps the run short.
    const pattern =
      shape === "sparse" ? [situation.pattern.at(-1), "Ok" as const] : situation.pattern;
    const behaviour = pattern[this.#sentCount++ % pattern.length] ?? "Ok";
    this.inFlight += 1;
    const outcome = await this.#send(behaviour, String(++lastId));
    this.inFlight -= 1;
    this.counts[outcome] = (this.counts[outcome] ?? 0) + 1;
  }
}

async function get(
  url: string,
  options: Parameters<typeof request>[1],
  patienceMs: number,
): Promise<string> {
  const signal = AbortSignal.timeout(patienceMs);
  try {
    const { statusCode, body } = await request(url, { ...options, signal });
    await body.dump();
    return BY_STATUS[statusCode] ?? `status ${statusCode}`;
  } catch (error) {
    if (signal.aborted) return "abandoned";
    return error instanceof MeshError ? "no_response" : String(error);
  }
}

function call(client: Client, behaviour: InstanceBehaviour, id: string): Promise<string> {
  return new Promise((resolve) => {
    const path = `/shop.Orders/${behaviour}`;
    const sent = client.makeUnaryRequest(path, Buffer.from, Buffer.from, id, (error) => {
      clearTimeout(patience);
      resolve(BY_CODE[error?.code ?? status.OK] ?? String(error));
    });
    const patience = setTimeout(() => sent.cancel(), patienceFor(behaviour));
  });
}
