import { Agent as PlainAgent, request as plainRequest } from "node:http";
import { type Agent, request as secureRequest } from "node:https";

/** A typical timeout of registry clients, after which they try another replica. */
const TIMEOUT_MS = 3_000;

/** Failures before the first byte was sent. */
const UNSENT = ["ECONNREFUSED", "EHOSTUNREACH"];

/** The client closes idle connections before the server does, so that no request races the server's close. */
export const KEEP_ALIVE_OPTIONS = { keepAlive: true, timeout: 3_000 };

const PLAIN = new PlainAgent(KEEP_ALIVE_OPTIONS);

/** An HTTP response, or the error of a request that got no response. */
export interface HttpCallOutcome {
  /** The HTTP status, or 0 if no response arrived. */
  readonly status: number;
  /** The response body, or the error message. */
  readonly text: string;
  readonly headers: Readonly<Record<string, unknown>>;
  /** Whether the server may still act on the request. */
  readonly isInDoubt: boolean;
}

/** The options of an HTTP request. The method defaults to GET. */
export interface HttpCallOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: object;
  readonly timeoutMs?: number;
  /** The agent for HTTPS requests. */
  readonly agent?: Agent;
}

/** Sends one HTTP request. Never rejects. */
export function httpCall(url: string, call: HttpCallOptions = {}): Promise<HttpCallOutcome> {
  const { method = "GET", json, timeoutMs = TIMEOUT_MS, agent = PLAIN } = call;
  const request = call.agent ? secureRequest : plainRequest;
  const headers = { ...(json && { "content-type": "application/json" }), ...call.headers };
  return new Promise((resolve) => {
    const fail = (error: NodeJS.ErrnoException) => {
      const isInDoubt = !UNSENT.includes(error.code ?? "");
      resolve({ status: 0, text: error.message, headers: {}, isInDoubt });
    };
    const signal = AbortSignal.timeout(timeoutMs);
    const sent = request(url, { method, headers, signal, agent }, (response) => {
      const { statusCode: status = 0, headers } = response;
      response.toArray().then((chunks) => {
        resolve({ status, headers, text: Buffer.concat(chunks).toString(), isInDoubt: false });
      }, fail);
    });
    sent.on("error", fail).end(json && JSON.stringify(json));
  });
}

/** Formats a response or error as one short line for the history. */
export function formatHttpOutcome({ status, text }: HttpCallOutcome): string {
  return `${status || "no response:"} ${text.trim().slice(0, 200)}`;
}
