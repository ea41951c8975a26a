import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { text } from "node:stream/consumers";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Stage } from "../harness/stage.ts";
import type { Framework } from "./frameworks.ts";

/** The outcomes of one caller's calls. */
export class CallLog {
  /** The role of the application that answered each successful call. */
  readonly answers: string[] = [];
  readonly failures: string[] = [];
  readonly caller: string;

  constructor(caller: string) {
    this.caller = caller;
  }

  async reach(role: string): Promise<void> {
    const from = this.answers.length;
    await waitUntil(`${this.caller} reaches ${role}`, () => this.answers.includes(role, from));
  }

  async next(count: number): Promise<string[]> {
    const from = this.answers.length;
    await waitUntil(
      `${this.caller} makes ${count} calls`,
      () => this.answers.length >= from + count,
    );
    return this.answers.slice(from);
  }
}

/** Calls a framework's service through an agent, until the run ends. */
export function callThroughAgent(
  stage: Stage,
  origin: string,
  framework: Framework,
  log: CallLog,
): void {
  const fail = (error: unknown) => log.failures.push(String(error));
  const session = connect(origin).on("error", fail);
  stage.onClose(() => void session.destroy());
  stage.load({ pauseMs: 100 }, () =>
    callOnce(session, framework).then((role) => log.answers.push(role), fail),
  );
}

async function callOnce(
  session: ClientHttp2Session,
  { name, method, protocol }: Framework,
): Promise<string> {
  const isGrpc = protocol === "grpc";
  const stream = session.request({
    ":method": "POST",
    ":authority": `${name}.weir`,
    ":path": method,
    "content-type": isGrpc ? "application/grpc" : "application/json",
    te: "trailers",
  });
  // Both bodies are an empty list of arguments.
  stream.end(isGrpc ? Buffer.alloc(5) : "[]");
  const [[headers], body] = await Promise.all([once(stream, "response"), text(stream)]);
  const role = /(old|moved)"?$/.exec(body)?.[1];
  if (headers[":status"] !== 200 || role === undefined)
    throw new Error(`${JSON.stringify(headers)} ${body}`);
  return role;
}
