import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { onTestFinished } from "vitest";
import {
  type KubernetesKind,
  type KubernetesObject,
  objectKey,
} from "../../../src/shared/kubernetes/core/object.ts";
import { openKubernetes } from "../../../src/shared/kubernetes/kubernetes-api.ts";
import type { Log } from "../../../src/shared/log/log.ts";
import type { Clock } from "../../../src/shared/timing/clock.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../control-plane/control-plane.ts";
import { freePort } from "../harness/free-port.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";

type Stored = KubernetesObject & Record<string, unknown>;
type Reply = readonly [status: number, body: object];

export interface FakeApiRequest {
  readonly method: string;
  readonly plural: string;
  readonly namespace: string | undefined;
  readonly name: string | undefined;
  readonly query: URLSearchParams;
  readonly token: string | undefined;
  readonly body: Stored | undefined;
}

interface Change {
  readonly plural: string;
  readonly version: number;
  readonly before: Stored | undefined;
  readonly after: Stored | undefined;
}

const PATH = /^\/(?:api|apis\/[^/]+)\/[^/]+(?:\/namespaces\/([^/]+)(?=\/))?\/([^/]+)(?:\/([^/]+))?/;

/**
 * An in-memory Kubernetes API server. Supports any kind, pagination, watches, compare-and-set, and the label selectors
 * `a=b`, `a!=b`, `a` and `!a`.
 */
export class FakeApiServer {
  readonly requests: FakeApiRequest[] = [];
  /** Overrides the response to a request. Return `undefined` for the default, or `"hang"` to send no response. */
  intercept: (request: FakeApiRequest) => Reply | "hang" | undefined = () => undefined;
  url = "";
  readonly kubeconfig = join(scratchFolder(), "kubeconfig");
  readonly #kinds = new Map<string, Map<string, Stored>>();
  readonly #watches = new Map<ServerResponse, FakeApiRequest>();
  readonly #pages = new Map<string, { rest: Stored[]; version: number }>();
  #changes: Change[] = [];
  #version = 1;
  #oldest = 0;
  readonly #server = createServer((request, response) => void this.#serve(request, response));

  /** Starts the server, or restarts it at the same address. */
  async start(): Promise<this> {
    const port = this.url === "" ? await freePort() : Number(new URL(this.url).port);
    this.#server.listen(port, "127.0.0.1");
    await once(this.#server, "listening");
    this.url = `http://127.0.0.1:${port}`;
    const contexts = [{ name: "fake", context: { cluster: "fake" } }];
    const clusters = [{ name: "fake", cluster: { server: this.url } }];
    writeFileSync(
      this.kubeconfig,
      JSON.stringify({ "current-context": "fake", contexts, clusters }),
    );
    return this;
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  /** Opens a real client for this server, which is closed when the test ends. */
  client(clock: Clock = systemClock, log: Log = quietLog) {
    const api = openKubernetes(
      { kubeconfig: this.kubeconfig, env: {} },
      { clock, random: () => 0, log },
    );
    onTestFinished(() => api.close());
    return api;
  }

  /** Simulates etcd compaction: watches from earlier versions and unfinished lists then fail with 410. */
  compact(): void {
    this.#oldest = this.#version;
    this.#changes = [];
    this.#pages.clear();
  }

  /** Simulates restoring etcd to an empty cluster: versions go back, and watches end without an error. */
  restoreEmpty(): void {
    this.#kinds.clear();
    this.#changes = [];
    this.#version = 1;
    this.endWatches();
  }

  /** Ends all open watches, as their timeout would. */
  endWatches(): void {
    for (const response of this.#watches.keys()) response.end();
    this.#watches.clear();
  }

  /** Stops sending events to the open watches, but keeps them connected. */
  silenceWatches(): void {
    this.#watches.clear();
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  all<T = Stored>({ plural }: Pick<KubernetesKind, "plural">): T[] {
    return [...this.#of(plural).values()] as T[];
  }

  /** Creates or replaces an object. */
  put<T extends KubernetesObject>({ plural }: Pick<KubernetesKind, "plural">, object: T): T {
    const key = objectKey(object.metadata);
    const before = this.#of(plural).get(key);
    const isSame = JSON.stringify(before?.["spec"]) === JSON.stringify((object as Stored)["spec"]);
    const metadata = {
      uid: before?.metadata.uid ?? randomUUID(),
      creationTimestamp: before?.metadata.creationTimestamp ?? new Date().toISOString(),
      ...object.metadata,
      generation: before === undefined ? 1 : (before.metadata.generation ?? 1) + Number(!isSame),
      resourceVersion: String(++this.#version),
    };
    const after = { ...object, metadata } as T & Stored;
    this.#of(plural).set(key, after);
    this.#changed({ plural, version: this.#version, before, after });
    return after;
  }

  /** @param key `NAMESPACE/NAME` */
  delete({ plural }: Pick<KubernetesKind, "plural">, key: string): void {
    const before = this.#of(plural).get(key);
    if (this.#of(plural).delete(key))
      this.#changed({ plural, version: ++this.#version, before, after: undefined });
  }

  #of(plural: string): Map<string, Stored> {
    return this.#kinds.getOrInsertComputed(plural, () => new Map());
  }

  #changed(change: Change): void {
    this.#changes.push(change);
    for (const [response, request] of this.#watches) writeEvent(response, request, change);
  }

  async #serve(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams: query } = new URL(message.url ?? "", this.url);
    const [, namespace, plural = "", name] = PATH.exec(pathname) ?? [];
    const content = await text(message).catch(() => "");
    const body = content === "" ? undefined : JSON.parse(content);
    const token = message.headers.authorization?.replace("Bearer ", "");
    const request = { method: message.method ?? "", plural, namespace, name, query, token, body };
    this.requests.push(request);
    const own = this.intercept(request);
    if (own === "hang") return;
    if (own === undefined && query.has("watch")) return this.#watch(request, response);
    const isList = request.method === "GET" && name === undefined;
    const [status, reply] = own ?? (isList ? this.#list(request) : this.#change(request));
    response
      .writeHead(status, status === 429 || status === 504 ? { "retry-after": "2" } : {})
      .end(JSON.stringify(reply));
  }

  #watch(request: FakeApiRequest, response: ServerResponse): void {
    const from = Number(request.query.get("resourceVersion"));
    response.flushHeaders();
    if (from < this.#oldest) {
      response.end(
        `${JSON.stringify({ type: "ERROR", object: kubernetesErrorReply(410, "too old")[1] })}\n`,
      );
      return;
    }
    for (const change of this.#changes)
      if (change.version > from) writeEvent(response, request, change);
    this.#watches.set(response, request);
    response.on("close", () => this.#watches.delete(response));
  }

  #list(request: FakeApiRequest): Reply {
    const token = request.query.get("continue");
    const first = () => ({
      rest: this.all(request).filter((one) => isSelected(request, one)),
      version: this.#version,
    });
    const list = token === null ? first() : this.#pages.get(token);
    if (list === undefined) return kubernetesErrorReply(410, "the continue token has expired");
    const items = list.rest.splice(0, Number(request.query.get("limit")) || list.rest.length);
    const next = list.rest.length === 0 ? "" : randomUUID();
    this.#pages.set(next, list);
    return [200, { items, metadata: { resourceVersion: String(list.version), continue: next } }];
  }

  #change(request: FakeApiRequest): Reply {
    const { method, namespace, body, query } = request;
    const name = request.name ?? body?.metadata.name ?? randomUUID();
    const key = objectKey({ namespace, name });
    const before = this.#of(request.plural).get(key);
    const creates = method === "POST" || query.has("fieldManager");
    if (before === undefined && !creates) return kubernetesErrorReply(404, `${key} not found`);
    if (before !== undefined && isConflict(request, before))
      return kubernetesErrorReply(409, `conflict on ${key}`);
    if (method === "DELETE") this.delete(request, key);
    if (method === "GET" || method === "DELETE") return [200, before ?? {}];
    const isMerge = method === "PATCH" && !creates;
    const after = merged(isMerge ? before : { status: before?.["status"] }, body) as Stored;
    return [200, this.put(request, { ...after, metadata: { ...after.metadata, namespace, name } })];
  }
}

/** Starts a fake API server that stops when the test ends. */
export async function aFakeApiServer(): Promise<FakeApiServer> {
  const server = await new FakeApiServer().start();
  onTestFinished(() => server.stop());
  return server;
}

/** Builds a Kubernetes `Status` error response. */
export function kubernetesErrorReply(code: number, message: string): Reply {
  return [code, { kind: "Status", code, message }];
}

function isConflict({ method, body }: FakeApiRequest, { metadata }: Stored): boolean {
  const { uid = metadata.uid } = (body?.["preconditions"] ?? {}) as { uid?: string };
  const version = body?.metadata?.resourceVersion ?? metadata.resourceVersion;
  return method === "POST" || uid !== metadata.uid || version !== metadata.resourceVersion;
}

function merged(target: unknown, patch: unknown): unknown {
  if (typeof patch !== "object" || patch === null || Array.isArray(patch)) return patch;
  const result: Record<string, unknown> = { ...(target as object) };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key];
    else result[key] = merged(result[key], value);
  }
  return result;
}

function isSelected({ namespace, query }: FakeApiRequest, object: Stored | undefined): boolean {
  if (object === undefined) return false;
  const { labels = {}, namespace: own } = object.metadata;
  const terms = (query.get("labelSelector") ?? "").split(",").filter(Boolean);
  const holds = (term: string) => {
    const [, not, key = "", operator, value] = /^(!?)([^!=]+)(!=|=)?(.*)$/.exec(term) ?? [];
    if (operator === undefined) return key in labels === (not === "");
    return (labels[key] === value) === (operator === "=");
  };
  return (namespace ?? own) === own && terms.every(holds);
}

function writeEvent(response: ServerResponse, request: FakeApiRequest, change: Change): void {
  const [was, is] = [change.before, change.after].map((one) => isSelected(request, one));
  if (change.plural !== request.plural || !(was || is)) return;
  const kept = was ? "MODIFIED" : "ADDED";
  const type = is ? kept : "DELETED";
  const last = change.after ?? change.before;
  const object = {
    ...last,
    metadata: { ...last?.metadata, resourceVersion: String(change.version) },
  };
  response.write(`${JSON.stringify({ type, object })}\n`);
}
