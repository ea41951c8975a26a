import { Agent as PlainAgent, request as plainRequest } from "node:http";
import { type Agent, request as secureRequest } from "node:https";

/** As registries' clients are usually set: a replica that takes longer is left for another one. */
const TIMEOUT_MS = 3_000;

/** Failures before the first byte was sent. */
const UNSENT = ["ECONNREFUSED", "EHOSTUNREACH"];

/** Unused connections end here first, so that no request meets the server's own end of one. */
export const KEEP_ALIVE = { keepAlive: true, timeout: 3_000 };

const PLAIN = new PlainAgent(KEEP_ALIVE);

/** A response, or why there is none. */
export interface Answer {
  /** 0 without a response. */
  readonly status: number;
  /** The body, or the error. */
  readonly text: string;
  readonly headers: Readonly<Record<string, unknown>>;
  /** Whether the server may still act on the request. */
  readonly isInDoubt: boolean;
}

/** A request; GET by default. */
export interface Call {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: object;
  readonly timeoutMs?: number;
  /** For TLS. */
  readonly agent?: Agent;
}

/** One request. Never rejects. */
export function httpCall(url: string, call: Call = {}): Promise<Answer> {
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

/** For the history. */
export function describe({ status, text }: Answer): string {
  return `${status || "no response:"} ${text.trim().slice(0, 200)}`;
}
