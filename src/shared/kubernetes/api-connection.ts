import type { Agent, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { MeshError, type MeshErrorCode } from "../core/mesh-error.ts";
import { parseJsonOrUndefined } from "../core/parse-json.ts";
import { truncateText } from "../core/text.ts";
import { parseRetryAfterMs } from "../http/retry-after.ts";
import { errorText } from "../network/error-text.ts";
import { connectThroughProxy } from "../network/proxy-tunnel.ts";
import type { Clock } from "../timing/clock.ts";
import { pause } from "../timing/pause.ts";
import type { ClientCertificate } from "../tls/certificates.ts";
import { clientSecureContext } from "../tls/client-context.ts";
import type { KubernetesKind } from "./core/object.ts";
import type { KubernetesAccess, KubernetesCredential } from "./credentials.ts";
import type { ObjectFilter } from "./kubernetes-api-types.ts";

/** The default idle timeout of a request: half of the API server's own limit. A page takes well under a second. */
const SILENCE_MS = 30_000;
/** The maximum number of retries that a server can ask for. */
const MAX_RETRIES = 5;
const MAX_RETRY_AFTER_MS = 30_000;
/** The page size of list requests. 100 full EndpointSlices are 2.6 MB. */
const PAGE_OBJECTS = 100;
const MAX_MESSAGE_CHARACTERS = 1_000;

const CODES: Readonly<Record<number, MeshErrorCode>> = {
  401: "UNAUTHENTICATED",
  403: "PERMISSION_DENIED",
  404: "RESOURCE_NOT_FOUND",
  409: "ETAG_MISMATCH",
  429: "LIMIT_REACHED",
};

export interface KubernetesRequest {
  readonly method?: string;
  /** The request path, including the query string. */
  readonly path: string;
  readonly body?: object;
  readonly contentType?: string;
  /** The meta.k8s.io kind to which the server should convert its response. */
  readonly as?: string | undefined;
  /** The idle timeout: how long the server may send no data. */
  readonly silenceMs?: number;
  /** If set, a server error is thrown at once, so that the caller can report it while waiting for `Retry-After`. */
  readonly isRepeatedByCaller?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface KubernetesListPage<T> {
  readonly items: readonly T[] | null;
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
}

/** The body of an error response, or of a watch's ERROR event. */
export interface KubernetesStatus {
  readonly code?: number | undefined;
  readonly message?: string;
}

export function kindCollectionPath(
  { apiVersion, plural }: KubernetesKind,
  namespace?: string,
): string {
  const group = apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  const scope = namespace === undefined ? "" : `/namespaces/${encodeURIComponent(namespace)}`;
  return `${group}${scope}/${plural}`;
}

export function kubernetesQueryPath(
  kind: KubernetesKind,
  { namespace, labelSelector, fieldSelector }: ObjectFilter,
  more: Readonly<Record<string, string | undefined>>,
): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries({ labelSelector, fieldSelector, ...more }))
    if (value) query.set(name, value);
  return `${kindCollectionPath(kind, namespace)}?${query}`;
}

/** The error for a failure that the server reported. `detail.info.status` is its HTTP status. */
export function statusError(
  { code = 500, message = "" }: KubernetesStatus,
  retryAfterMs = 0,
): MeshError {
  const kind = CODES[code] ?? (code >= 400 && code < 500 ? "INVALID_ARGUMENT" : "UNREACHABLE");
  const said = truncateText(message.trim(), MAX_MESSAGE_CHARACTERS);
  return new MeshError(kind, `Kubernetes responded ${code}: ${said}`, {
    info: { status: String(code) },
    ...(retryAfterMs > 0 && { retryAfterMs }),
  });
}

export function hasHttpStatus(error: unknown, status: number): boolean {
  return error instanceof MeshError && error.detail.info?.["status"] === String(status);
}

/** Sends requests to an API server, with current credentials, timeouts, and retries after 401 and `Retry-After`. */
export class KubeApiConnection {
  readonly #access: KubernetesAccess;
  readonly #clock: Clock;
  readonly #http;
  readonly #agent;
  /** Kept until the credential changes, so that its TLS context is reused. */
  #certificate: ClientCertificate | undefined;

  constructor(access: KubernetesAccess, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
    this.#http = access.server.startsWith("http:")
      ? process.getBuiltinModule("node:http")
      : process.getBuiltinModule("node:https");
    this.#agent = new this.#http.Agent({ keepAlive: true });
    if (access.proxy !== undefined) throughProxy(this.#agent, access.proxy);
  }

  /** @throws MeshError */
  async call<T>(request: KubernetesRequest): Promise<T> {
    const response = await this.open(request);
    try {
      return JSON.parse(await text(response)) as T;
    } catch (error) {
      throw this.failure(error);
    }
  }

  /** The pages of one consistent list. @throws MeshError, with the status 410 if that list has expired */
  async *pages<T>(
    kind: KubernetesKind,
    filter: ObjectFilter,
    options?: Pick<KubernetesRequest, "signal" | "isRepeatedByCaller">,
  ) {
    const as = filter.isMetadataOnly ? "PartialObjectMetadataList" : undefined;
    let next: string | undefined;
    do {
      const path = kubernetesQueryPath(kind, filter, {
        limit: String(PAGE_OBJECTS),
        continue: next,
      });
      const page: KubernetesListPage<T> = await this.call({ ...options, path, as });
      // Do not mistake a 200 from a server other than Kubernetes for an empty list.
      if (!page?.metadata?.resourceVersion) throw this.failure("its response is no list");
      yield page;
      next = page.metadata.continue;
    } while (next);
  }

  /** Sends a request, and resolves when the headers of a successful response arrive. @throws MeshError */
  async open(request: KubernetesRequest): Promise<IncomingMessage> {
    let refused: KubernetesCredential | undefined;
    for (let retries = 0; ; retries++) {
      const credential = await this.#access.credential(refused);
      const response = await this.#send(request, credential).catch((error: unknown) => {
        throw this.failure(error);
      });
      const { statusCode: code = 0, headers } = response;
      if (code >= 200 && code < 300) return response;
      const message = messageIn(await text(response).catch(errorText));
      const retryAfterMs = Math.min(parseRetryAfterMs(headers) ?? 0, MAX_RETRY_AFTER_MS);
      const isRetried =
        code === 429 || (code >= 500 && retryAfterMs > 0 && !request.isRepeatedByCaller);
      if (code === 401 && refused === undefined) refused = credential;
      else if (isRetried && retries < MAX_RETRIES) await pause(this.#clock, retryAfterMs || 1_000);
      else throw statusError({ code, message }, retryAfterMs);
    }
  }

  /** Wraps a transport or parse error as UNREACHABLE. A MeshError is returned unchanged. */
  failure(error: unknown): MeshError {
    if (error instanceof MeshError) return error;
    const message = `cannot use the Kubernetes API at ${this.#access.server}: ${errorText(error)}`;
    return new MeshError("UNREACHABLE", message);
  }

  close(): void {
    this.#agent.destroy();
  }

  async #send(
    of: KubernetesRequest,
    { token, cert, key }: KubernetesCredential,
  ): Promise<IncomingMessage> {
    const { method = "GET", path, body, contentType = "application/json", signal } = of;
    const { server, ca, serverName: servername, isUnverified } = this.#access;
    const headers = {
      accept: `application/json${of.as ? `;as=${of.as};g=meta.k8s.io;v=v1` : ""}`,
      "user-agent": "weir",
      ...(body && { "content-type": contentType }),
      ...(token && { authorization: `Bearer ${token}` }),
    };
    const known = this.#certificate;
    this.#certificate =
      known && known.cert === cert && known.key === key ? known : { ca, cert, key };
    const isVerified = !isUnverified && !server.startsWith("http:");
    const tls = {
      ...(isVerified && { secureContext: clientSecureContext(this.#certificate) }),
      // The pool tells connections apart by `cert` and `key`, and not by their context.
      cert,
      key,
      servername,
      rejectUnauthorized: !isUnverified,
    };
    const options = { ...tls, method, headers, signal, agent: this.#agent };
    const content = body && Buffer.from(JSON.stringify(body));
    // Node sets no Content-Length for the body of a DELETE.
    if (content) Object.assign(headers, { "content-length": content.length });
    return new Promise((resolve, reject) => {
      let response: IncomingMessage | undefined;
      const request = this.#http.request(`${server.replace(/\/$/, "")}${path}`, options, (head) => {
        response = head;
        resolve(head);
      });
      const silenceMs = of.silenceMs ?? SILENCE_MS;
      const stop = this.#whenSilent(
        silenceMs,
        () => request.socket?.bytesRead ?? 0,
        () => {
          const message = `the Kubernetes API at ${server} sent nothing for ${silenceMs / 1_000} s`;
          (response ?? request).destroy(new MeshError("TIMEOUT", message));
        },
      );
      request.on("error", reject).on("close", stop).end(content);
    });
  }

  /** Calls `task` after a whole period in which `progress` stayed the same. */
  #whenSilent(periodMs: number, progress: () => number, task: () => void): () => void {
    let cancel: () => void;
    const wait = (before: number): void => {
      cancel = this.#clock.after(periodMs, () =>
        progress() === before ? task() : wait(progress()),
      );
    };
    wait(progress());
    return () => cancel();
  }
}

function throughProxy(agent: Agent, proxy: URL): void {
  const secure = agent.createConnection.bind(agent);
  agent.createConnection = (options, done) => {
    const isTls = (agent as Agent & { readonly protocol: string }).protocol === "https:";
    connectThroughProxy(proxy, { host: options.host ?? "", port: Number(options.port) })
      .then((socket) => (isTls ? secure({ ...options, socket } as typeof options) : socket))
      .then(
        (socket) => done?.(null, socket as Duplex),
        (error: Error) => done?.(error, undefined as never),
      );
    return undefined;
  };
}

function messageIn(body: string): string {
  return String((parseJsonOrUndefined(body) as KubernetesStatus | undefined)?.message ?? body);
}
