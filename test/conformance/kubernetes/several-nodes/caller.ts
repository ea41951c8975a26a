/**
 * Calls Services at a constant rate, never retries, and follows the proxy variables as Node's own clients do. It appends
 * each outcome to a file on its node, which a partition or the node's death cannot lose. Takes `CallerSettings` as JSON.
 */
import { appendFileSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { hostname } from "node:os";
import { text } from "node:stream/consumers";
import type { Answer } from "./server.ts";

export interface CallerSettings {
  readonly side: string;
  /** The host names of each Service, which the caller uses in turn. */
  readonly hosts: Readonly<Record<string, readonly string[]>>;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Until a new caller has run for this long, its calls do not time out. */
  readonly warmUpMs: number;
  readonly folder: string;
}

export interface Call {
  readonly side: string;
  readonly service: string;
  /** The caller's pod, its address, its node, and whether it has an agent. */
  readonly pod: string;
  readonly address: string;
  readonly node: string;
  readonly hasAgent: boolean;
  /** The method and the URL. */
  readonly request: string;
  /** Whether the client may reuse a connection. Otherwise it opens a new one. */
  readonly isKeptAlive: boolean;
  readonly startMs: number;
  readonly endMs: number;
  readonly answer?: Answer;
  readonly error?: string;
}

type Client = (
  url: string,
  init: { method: string; signal: AbortSignal },
  body?: string,
) => Promise<[number, string]>;

const { side, hosts, intervalMs, timeoutMs, warmUpMs, folder }: CallerSettings = JSON.parse(
  process.argv[2] ?? "",
);

const warmAtMs = Date.now() + warmUpMs;

const caller = {
  side,
  pod: hostname(),
  address: process.env["POD_IP"] ?? "",
  node: process.env["NODE_NAME"] ?? "",
  hasAgent: process.env["http_proxy"] !== undefined,
};

const agent = new Agent({ keepAlive: false, proxyEnv: process.env });

/** Through a proxy, `fetch` opens a tunnel. */
const sendKeptAlive: Client = async (url, init, body) => {
  const response = await fetch(url, { ...init, body: body ?? null });
  return [response.status, await response.text()];
};

/** Through a proxy, `request` sends the whole URL. */
const sendOnNewConnection: Client = async (url, init, body) => {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { ...init, agent }, resolve)
      .on("error", reject)
      .end(body);
  });
  return [response.statusCode ?? 0, await text(response)];
};

async function call(
  service: string,
  host: string,
  method: string,
  isKeptAlive: boolean,
): Promise<void> {
  const [url, startMs] = [`http://${host}/`, Date.now()];
  const init = { method, signal: AbortSignal.timeout(Math.max(timeoutMs, warmAtMs - startMs)) };
  const client = isKeptAlive ? sendKeptAlive : sendOnNewConnection;
  const outcome = await client(url, init, method === "POST" ? "order" : undefined)
    .then(([status, body]) =>
      status === 200
        ? { answer: JSON.parse(body) as Answer }
        : { error: `${status} ${body.trim()}` },
    )
    .catch((error: Error) => ({ error: String(error.cause ?? error) }));
  const record: Call = {
    ...caller,
    service,
    request: `${method} ${url}`,
    isKeptAlive,
    startMs,
    endMs: Date.now(),
    ...outcome,
  };
  appendFileSync(`${folder}/${side}-${caller.pod}.jsonl`, `${JSON.stringify(record)}\n`);
}

function* calls(): Generator<Promise<void>, never> {
  for (let round = 0; ; round++)
    for (const isKeptAlive of [true, false])
      for (const [service, names] of Object.entries(hosts))
        yield call(
          service,
          names[round % names.length] ?? "",
          round % 2 ? "POST" : "GET",
          isKeptAlive,
        );
}

const underWay = new Set<Promise<void>>();
const sequence = calls();
const timer = setInterval(() => {
  const { value } = sequence.next();
  underWay.add(value);
  void value.then(() => underWay.delete(value));
}, intervalMs);

process.once("SIGTERM", () => {
  clearInterval(timer);
  void Promise.all(underWay).then(() => process.exit(0));
});
