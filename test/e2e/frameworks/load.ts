/** Load that a proxy must not retry, with requests always in flight. */

import { promisify } from "node:util";
import { Client, credentials } from "@grpc/grpc-js";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import type { Stage } from "../harness/stage.ts";

/** Enough to occupy the four workers of both the old and the new server. */
const CONCURRENCY = 12;

/** Sends one request. @returns the response body @throws Error if the request fails */
export type Send = () => Promise<string>;

/** The process that handled a request. Every application responds with `PORT PID`. */
export interface Responder {
  readonly port: number;
  readonly pid: number;
}

export function postSender(proxyPort: number): Send {
  return async () => {
    const request = { method: "POST", body: "x", headers: { "content-type": "text/plain" } };
    const { status, body } = await sendRequestTo({ port: proxyPort }, request);
    if (status !== 200) throw new Error(`${status} ${body}`);
    return body;
  };
}

export function grpcSender(proxyPort: number, stage: Stage): Send {
  const client = new Client(`127.0.0.1:${proxyPort}`, credentials.createInsecure(), {
    "grpc.default_authority": "orders.weir",
    "grpc.enable_http_proxy": 0,
    "grpc.enable_retries": 0,
  });
  stage.onClose(() => void client.close());
  return promisify<string>((done) =>
    client.makeUnaryRequest<string, string>(
      "/shop.Orders/Create",
      Buffer.from,
      String,
      "x",
      (error, body = "") => done(error, body),
    ),
  );
}

export class ContinuousLoad extends LoadLoop<Responder> {
  /** @param step returns the current step of the run, which labels failures */
  constructor(send: Send, step: () => string) {
    super({ pauseMs: 0, lanes: CONCURRENCY }, () =>
      send()
        .then(responderOf)
        .catch((error: unknown) => Promise.reject(new Error(`in ${step()}`, { cause: error }))),
    );
  }

  /** Waits until matching processes have sent several more rounds of responses. */
  async reaches(what: string, matches: (responder: Responder) => boolean): Promise<void> {
    const from = this.answers.length;
    await waitUntil(
      `requests reach ${what}`,
      () => this.answers.slice(from).filter(matches).length >= 4 * CONCURRENCY,
    );
  }

  override async stop(): Promise<void> {
    const stopped = super.stop();
    await waitUntil("the last requests end", () => stopped.then(() => true));
  }
}

function responderOf(body: string): Responder {
  const match = /^(\d+) (\d+)\n?$/.exec(body);
  if (match === null) throw new Error(`unexpected response: ${body}`);
  return { port: Number(match[1]), pid: Number(match[2]) };
}
