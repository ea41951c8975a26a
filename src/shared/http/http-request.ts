import { addAbortListener, once } from "node:events";
import type { Agent, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { request as requestWithTls } from "node:https";
import { pipeline, type Readable } from "node:stream";
import { connect as connectTls, type SecureContext } from "node:tls";
import { constants, createBrotliDecompress, createUnzip } from "node:zlib";
import { withoutBrackets } from "../core/host-port.ts";
import { tlsServerNameOptions } from "../listener/tls-options.ts";
import {
  connectThroughProxy,
  nodeProxyFor,
  proxyFromEnvironment,
  usesEnvironmentProxy,
} from "../network/proxy-tunnel.ts";
import { basicAuthFromUrl } from "../network/url-login.ts";
import { clientSecureContext } from "../tls/client-context.ts";
import { request as requestInPlaintext } from "./node-http.ts";

export interface HttpRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** The timeout for the whole request and response. */
  readonly timeoutMs: number;
  /** A shorter timeout for connecting and sending the request. */
  readonly sendTimeoutMs?: number;
  readonly maxBodyBytes: number;
  /** Whether a body over `maxBodyBytes` is truncated. By default, such a body fails the request. */
  readonly truncatesBody?: boolean;
  /** Applies to `https:` URLs. The default context is `clientSecureContext()`. */
  readonly tls?: {
    readonly secureContext?: SecureContext;
    readonly servername?: string;
    readonly rejectUnauthorized?: boolean;
  };
  /** The connection pool. By default, the request uses its own connection. */
  readonly agent?: Agent;
  /** Whether the request follows Node's proxy variables (`NODE_USE_ENV_PROXY`). */
  readonly usesProxy?: boolean;
  /** The host to connect to instead of the URL's host, because a URL cannot contain an IPv6 zone. */
  readonly hostname?: string;
  /** The Unix socket to connect to instead of the URL's host. */
  readonly socketPath?: string;
  readonly signal?: AbortSignal;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Sends one request and reads its response. It follows no redirect, and rejects only if no complete response arrives. */
export async function sendHttpRequest(url: string, options: HttpRequest): Promise<HttpResponse> {
  const { timeoutMs, sendTimeoutMs, signal } = options;
  signal?.throwIfAborted();
  // Uses a plain timer, because that of `AbortSignal.timeout` outlives the request.
  const ending = new AbortController();
  const timeOut = (): void => ending.abort(new Error(`no response within ${timeoutMs} ms`));
  const timer = setTimeout(timeOut, timeoutMs).unref();
  const failToSend = (): void =>
    ending.abort(new Error(`the request could not be sent within ${sendTimeoutMs} ms`));
  const sendTimer = sendTimeoutMs && setTimeout(failToSend, sendTimeoutMs).unref();
  const onSent = (): void => clearTimeout(sendTimer);
  const listener = signal && addAbortListener(signal, () => ending.abort(signal.reason));
  try {
    const response = await startRequest(new URL(url), options, ending.signal, onSent);
    const body = await readBody(response, options);
    // Checks for an abort, because it looks like the normal end of a body that has no declared length.
    ending.signal.throwIfAborted();
    return { status: response.statusCode ?? 0, headers: response.headers, body };
  } catch (error) {
    throw ending.signal.aborted ? ending.signal.reason : error;
  } finally {
    clearTimeout(timer);
    clearTimeout(sendTimer);
    listener?.[Symbol.dispose]();
  }
}

/** Returns text to append to a connection error if the environment names a proxy that is not enabled, or else `""`. */
export function unusedProxyAdvice(url: URL): string {
  // biome-ignore lint/style/noProcessEnv: Node's proxy variables apply to the whole process.
  const env = process.env;
  return usesEnvironmentProxy(env, process.execArgv) ||
    proxyFromEnvironment(url.href, env) === undefined
    ? ""
    : "; to use the proxy in https_proxy or http_proxy, set NODE_USE_ENV_PROXY=1";
}

async function startRequest(
  url: URL,
  options: HttpRequest,
  signal: AbortSignal,
  onSent: () => void,
): Promise<IncomingMessage> {
  const { method = "GET", body, agent = false, hostname = withoutBrackets(url.hostname) } = options;
  const tls = url.protocol === "https:" && {
    secureContext: options.tls?.secureContext ?? clientSecureContext(),
    ...options.tls,
  };
  // biome-ignore lint/style/noProcessEnv: Node's proxy variables apply to the whole process, as they do for `fetch`.
  const proxy = options.usesProxy && nodeProxyFor(url, process.env, process.execArgv);
  const defaultPort = tls ? 443 : 80;
  const target = { host: hostname, port: Number(url.port || defaultPort) };
  // Many proxies allow tunnels only to port 443, so they get a plaintext request with its whole URL.
  const forwarded =
    proxy && !tls && proxy.protocol === "http:" ? forwardingOptions(proxy, url) : undefined;
  const tunnel = proxy && !forwarded && (await connectThroughProxy(proxy, target, signal));
  const request = (tls ? requestWithTls : requestInPlaintext)(url, {
    method,
    hostname,
    defaultPort,
    socketPath: options.socketPath,
    ...forwarded,
    headers: {
      ...forwarded?.headers,
      "user-agent": "weir",
      accept: "*/*",
      "accept-encoding": "identity",
      ...(body !== undefined && { "content-length": Buffer.byteLength(body) }),
      ...options.headers,
    },
    signal,
    ...tls,
    ...(tunnel
      ? {
          createConnection: () =>
            tls
              ? connectTls({ socket: tunnel, ...tlsServerNameOptions(hostname), ...tls })
              : tunnel,
        }
      : { agent }),
  });
  // Ignores errors here: after the response headers, the response stream reports them too.
  request.on("error", () => undefined).end(body, onSent);
  request.on("upgrade", (_, socket) => {
    socket.destroy();
    request.emit("error", new Error("the server switched protocols"));
  });
  const [response] = await once(request, "response", { signal });
  return response;
}

function forwardingOptions(proxy: URL, url: URL) {
  const login = basicAuthFromUrl(proxy);
  const credentials = login && { "proxy-authorization": login.authorization };
  return {
    hostname: withoutBrackets(proxy.hostname),
    port: proxy.port || 80,
    path: `${url.origin}${url.pathname}${url.search}`,
    headers: { host: url.host, ...credentials },
  };
}

/** Decompresses a response. Object stores send files compressed as stored, whatever the client accepts. */
function decompressed(response: IncomingMessage): Readable {
  const coding = response.headers["content-encoding"]?.toLowerCase() ?? "";
  if (!["gzip", "x-gzip", "deflate", "br"].includes(coding)) return response;
  // With these flush modes, the decoders accept an empty body.
  const decoder =
    coding === "br"
      ? createBrotliDecompress({ finishFlush: constants.BROTLI_OPERATION_FLUSH })
      : createUnzip({ finishFlush: constants.Z_SYNC_FLUSH });
  return pipeline(response, decoder, () => undefined);
}

async function readBody(
  response: IncomingMessage,
  { maxBodyBytes, truncatesBody = false }: HttpRequest,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of decompressed(response)) {
    parts.push(part);
    length += part.length;
    if (length <= maxBodyBytes) continue;
    if (truncatesBody) break;
    throw new Error(`the response has more than ${maxBodyBytes} bytes`);
  }
  return Buffer.concat(parts, Math.min(length, maxBodyBytes));
}
