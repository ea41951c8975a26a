import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type Answer, decode, encode, type RecordType } from "dns-packet";

type Ask = (side: ConsulTestClient) => Promise<unknown>;

export interface ConsulComparer {
  /** Sends the request to both servers once, and records the responses. */
  write(name: string, ask: Ask): Promise<void>;
  /** Repeats the request until both servers' responses are equal or a timeout passes, and records them. */
  read(name: string, ask: Ask): Promise<void>;
  /** Sends a setup request to both servers without comparing the responses. */
  prepare(ask: Ask): Promise<void>;
}

/** The fields to ignore: Raft counters, the real node's identity, and empty Consul Connect fields. */
const IGNORED = new Set([
  ...["CreateIndex", "ModifyIndex", "ContentHash", "Definition", "consul-network-segment"],
  ...["Proxy", "ServiceProxy", "Connect", "ServiceConnect", "lan_ipv4", "wan_ipv4"],
]);

const UUID = /^[0-9a-f]{8}-[0-9a-f-]{27}$/;

/** A client for one of the two compared servers: real Consul or Weir. */
export class ConsulTestClient {
  readonly #origin: string;
  readonly #dnsPort: number;
  readonly #program: string;

  constructor(httpPort: number, dnsPort: number, program: string) {
    this.#origin = `http://127.0.0.1:${httpPort}`;
    this.#dnsPort = dnsPort;
    this.#program = program;
  }

  fetch(path: string, init?: RequestInit): Promise<Response> {
    return fetch(`${this.#origin}/v1/${path}`, init);
  }

  /** Returns the status and the normalized JSON body, without error text. @param without more fields to omit */
  async get(path: string, ...without: string[]): Promise<{ status: number; body: unknown }> {
    const response = await this.fetch(path);
    const text = await response.text();
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return {
      status: response.status,
      body: isJson ? normalizeResponse(JSON.parse(text), without) : undefined,
    };
  }

  /** Returns only whether the request succeeded, because Consul 1.7 responds with 500 to many bad requests. */
  async put(path: string, body: unknown = ""): Promise<"accepted" | "refused"> {
    const response = await this.fetch(path, {
      method: "PUT",
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
    await response.text();
    return response.ok ? "accepted" : "refused";
  }

  register(service: object): Promise<string> {
    return this.put("agent/service/register", { Address: "127.0.0.1", Port: 8080, ...service });
  }

  async clear(): Promise<void> {
    await this.put("agent/maintenance?enable=false");
    const services = (await (await this.fetch("agent/services")).json()) as object;
    for (const id of Object.keys(services))
      await this.put(`agent/service/deregister/${encodeURIComponent(id)}`);
  }

  /** Returns a DNS query's response code and records. Omits SRV target names, which are opaque to clients. */
  async dig(name: string, type: RecordType): Promise<unknown> {
    const socket = createSocket("udp4");
    const additionals = [{ type: "OPT", name: ".", udpPayloadSize: 1_400 }] as Answer[];
    socket.send(
      encode({ type: "query", id: 1, questions: [{ name, type }], additionals }),
      this.#dnsPort,
      "127.0.0.1",
    );
    const [message] = await once(socket, "message", { signal: AbortSignal.timeout(5_000) }).finally(
      () => socket.close(),
    );
    const { flags = 0, answers = [] } = decode(message);
    const texts = answers.map((one) =>
      one.type === "SRV" ? `SRV ${one.data.port}` : `${one.type} ${"data" in one && one.data}`,
    );
    return { code: flags & 15, records: texts.sort() };
  }

  /** Runs the `consul` CLI against this server. */
  command(...args: string[]): Promise<{ failed: boolean; out: string }> {
    const env = { CONSUL_HTTP_ADDR: this.#origin, CHECKPOINT_DISABLE: "1" };
    return new Promise((resolve) => {
      execFile(this.#program, args, { env, timeout: 20_000 }, (error, out) =>
        resolve({ failed: error !== null, out }),
      );
    });
  }
}

/** Drops empty fields, which Go clients treat as absent, and sorts entries, whose order Consul does not define. */
function normalizeResponse(value: unknown, without: readonly string[], key = ""): unknown {
  if (typeof value === "string") return UUID.test(value) ? "" : value;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map((item) => normalizeResponse(item, without));
    return key.endsWith("Tags")
      ? items
      : items.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  }
  const isField = (name: string): boolean => /^[A-Z]/.test(name);
  const isEmpty = (inner: unknown): boolean =>
    inner === null ||
    inner === "" ||
    (typeof inner === "object" && Object.keys(inner).length === 0);
  const isIgnored = ([name, inner]: [string, unknown]): boolean =>
    without.includes(name) ||
    (name === "Output" && "CheckID" in value && value.CheckID === "serfHealth") ||
    (IGNORED.has(name) && (!name.endsWith("_ipv4") || typeof inner === "string"));
  const entries = Object.entries(value).filter((entry) => !isIgnored(entry));
  return Object.fromEntries(
    entries
      .map(([name, inner]) => [name, normalizeResponse(inner, without, name)] as const)
      .filter(([name, inner]) => !(isField(name) && isEmpty(inner)))
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );
}
