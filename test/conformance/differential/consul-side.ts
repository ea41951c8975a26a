import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type Answer, decode, encode, type RecordType } from "dns-packet";

type Ask = (side: Side) => Promise<unknown>;

export interface Prober {
  /** Asks both servers once. */
  write(name: string, ask: Ask): Promise<void>;
  /** Asks until they agree, or have had the time to. */
  read(name: string, ask: Ask): Promise<void>;
  /** Compares nothing. */
  prepare(ask: Ask): Promise<void>;
}

/** Raft's counters, the identity of the real node, and empty parts for Connect. */
const IGNORED = new Set([
  ...["CreateIndex", "ModifyIndex", "ContentHash", "Definition", "consul-network-segment"],
  ...["Proxy", "ServiceProxy", "Connect", "ServiceConnect", "lan_ipv4", "wan_ipv4"],
]);

const UUID = /^[0-9a-f]{8}-[0-9a-f-]{27}$/;

/** One of the two servers. */
export class Side {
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

  /** The texts of errors are not compared. @param without fields that are left out too */
  async get(path: string, ...without: string[]): Promise<{ status: number; body: unknown }> {
    const response = await this.fetch(path);
    const text = await response.text();
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return { status: response.status, body: isJson ? plain(JSON.parse(text), without) : undefined };
  }

  /** Version 1.7 responds with 500 to many a bad request, so only success is compared. */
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

  /** The code and the records, without the names of SRV targets, which clients only look up. */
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

  /** Runs the `consul` command against it. */
  command(...args: string[]): Promise<{ failed: boolean; out: string }> {
    const env = { CONSUL_HTTP_ADDR: this.#origin, CHECKPOINT_DISABLE: "1" };
    return new Promise((resolve) => {
      execFile(this.#program, args, { env, timeout: 20_000 }, (error, out) =>
        resolve({ failed: error !== null, out }),
      );
    });
  }
}

/** Go's clients read an absent field, `null` and an empty one alike, and Consul promises no order of entries. */
function plain(value: unknown, without: readonly string[], key = ""): unknown {
  if (typeof value === "string") return UUID.test(value) ? "" : value;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map((item) => plain(item, without));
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
    (IGNORED.has(name) && (!name.endsWith("_ipv4") || typeof inner === "string"));
  const entries = Object.entries(value).filter((entry) => !isIgnored(entry));
  return Object.fromEntries(
    entries
      .map(([name, inner]) => [name, plain(inner, without, name)] as const)
      .filter(([name, inner]) => !(isField(name) && isEmpty(inner)))
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );
}
