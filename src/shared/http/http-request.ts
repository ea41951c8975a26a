import { once } from "node:events";
import type { Agent, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { request as requestWithTls } from "node:https";
import { pipeline } from "node:stream";
import { createSecureContext, getCACertificates, type SecureContext } from "node:tls";
import { createGunzip } from "node:zlib";
import type { ClientCertificate } from "../tls/certificates.ts";
import { request as requestInPlaintext } from "./node-http.ts";

export interface HttpRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** The limit for the whole exchange. */
  readonly timeoutMs: number;
  readonly maxBodyBytes: number;
  /** Whether a longer body is cut off. By default, a longer body fails the request. */
  readonly truncatesBody?: boolean;
  /** Applies to `https:` URLs. The default context is `trustContext()`. */
  readonly tls?: {
    readonly secureContext?: SecureContext;
    readonly servername?: string;
    readonly rejectUnauthorized?: boolean;
  };
  /**
   * The connection pool. By default, the request uses its own direct connection. `"environment"` also
   * follows Node's proxy variables (`NODE_USE_ENV_PROXY`).
   */
  readonly agent?: Agent | "environment";
  readonly signal?: AbortSignal;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Cached, because parsing the CAs takes tens of milliseconds. */
let defaultContext: SecureContext | undefined;

/** A client's TLS context. Without `ca`, it trusts the CAs of Node and of the operating system. */
export function trustContext({ ca, cert, key }: Partial<ClientCertificate> = {}): SecureContext {
  const trusted = (): string[] => [...getCACertificates(), ...getCACertificates("system")];
  if (ca || (cert && key))
    return createSecureContext({ ca: ca || trusted(), ...(cert && key && { cert, key }) });
  defaultContext ??= createSecureContext({ ca: trusted() });
  return defaultContext;
}

/** Sends one request and reads its response. It follows no redirect, and rejects only if no complete response arrives. */
export async function sendRequest(url: string, options: HttpRequest): Promise<HttpResponse> {
  const { method = "GET", timeoutMs, agent = false, tls } = options;
  const isTls = new URL(url).protocol === "https:";
  // The timer of `AbortSignal.timeout` would outlive the request.
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(), timeoutMs).unref();
  const signals = [deadline.signal, ...(options.signal ? [options.signal] : [])];
  try {
    const request = (isTls ? requestWithTls : requestInPlaintext)(url, {
      method,
      // A server may close an idle connection just as a rare request reuses it.
      headers: {
        "user-agent": "weir",
        accept: "*/*",
        ...(agent === "environment" && { connection: "close" }),
        ...options.headers,
      },
      signal: AbortSignal.any(signals),
      ...(agent !== "environment" && { agent }),
      ...(isTls && { ...tls, secureContext: tls?.secureContext ?? trustContext() }),
    });
    // An error after the response headers also fails the response, which reports it.
    request.on("error", () => undefined).end(options.body);
    const [response] = await once(request, "response", { signal: deadline.signal });
    const { statusCode: status = 0, headers } = response as IncomingMessage;
    return { status, headers, body: await readBody(response, options) };
  } catch (error) {
    throw deadline.signal.aborted ? new Error(`no response within ${timeoutMs} ms`) : error;
  } finally {
    clearTimeout(timer);
  }
}

async function readBody(
  response: IncomingMessage,
  { maxBodyBytes, truncatesBody = false }: HttpRequest,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let length = 0;
  // Object stores send a compressed file as it was stored, whatever the client accepts.
  const isCompressed = response.headers["content-encoding"] === "gzip";
  for await (const part of isCompressed
    ? pipeline(response, createGunzip(), () => undefined)
    : response) {
    parts.push(part);
    length += part.length;
    if (length <= maxBodyBytes) continue;
    if (truncatesBody) break;
    throw new Error(`the response has more than ${maxBodyBytes} bytes`);
  }
  return Buffer.concat(parts, Math.min(length, maxBodyBytes));
}
