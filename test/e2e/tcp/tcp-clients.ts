import { execFile } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { WebSocket } from "ws";

/** The result of one client session: a few requests on one or several connections. */
export interface SessionResult {
  readonly requests: number;
  readonly failed: number;
  /** The error message, if any request failed. */
  readonly error: string;
}

/** The transactions per session. A paced session takes a second, so that every drain has sessions in progress. */
const TRANSACTIONS = { full: 40, small: 20 };

const MESSAGES = 10;
const MESSAGE_INTERVAL_MS = 100;

/** A response takes about 1 ms, so this timeout only detects hangs. */
const ANSWER_TIMEOUT_MS = 10_000;

/**
 * Runs a read-only pgbench session.
 * @param port the agent's port.
 * @param connectsAnew whether to open a connection per transaction instead of one per session.
 * @param isSmall whether to pace new connections too, each of which forks a PostgreSQL process.
 */
export function pgbenchSession(
  pgbench: string,
  port: number,
  connectsAnew: boolean,
  isSmall: boolean,
): Promise<SessionResult> {
  const transactions = TRANSACTIONS[isSmall ? "small" : "full"];
  const how = connectsAnew ? ["--connect"] : [];
  if (isSmall || !connectsAnew) how.push("--rate", String(transactions));
  const where = ["-h", "127.0.0.1", "-p", String(port), "-U", "postgres", "postgres"];
  const what = ["--no-vacuum", "--select-only", "--transactions", String(transactions)];
  return new Promise((resolve) => {
    execFile(pgbench, [...what, ...how, ...where], (error, stdout, stderr) => {
      const done = Number(/actually processed: (\d+)/.exec(stdout)?.[1] ?? 0);
      const missing = transactions - done;
      // An error after the last transaction also counts as a failure.
      const failed = error === null ? missing : Math.max(1, missing);
      resolve({ requests: transactions, failed, error: stderr.trim() });
    });
  });
}

/** Sends messages over one WebSocket, and expects a reply to each. @param origin the agent's URL */
export async function webSocketSession(origin: string, host: string): Promise<SessionResult> {
  let answered = 0;
  try {
    const socket = new WebSocket(origin, { headers: { host } });
    await next(socket, "open");
    for (; answered < MESSAGES; answered++) {
      const answer = next(socket, "message");
      socket.send("hello");
      await answer;
      await delay(MESSAGE_INTERVAL_MS);
    }
    const closed = next(socket, "close");
    socket.close();
    await closed;
    return { requests: MESSAGES, failed: 0, error: "" };
  } catch (error) {
    return { requests: MESSAGES, failed: Math.max(1, MESSAGES - answered), error: String(error) };
  }
}

function next(socket: WebSocket, event: "open" | "message" | "close"): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (why: unknown): void => reject(new Error(`no ${event}: ${why}`));
    const timer = setTimeout(() => fail("it took too long"), ANSWER_TIMEOUT_MS);
    const forget = (): void => {
      clearTimeout(timer);
      socket.off(event, done).off("error", fail).off("close", fail);
    };
    const done = (): void => {
      forget();
      resolve();
    };
    socket.once("error", fail).once("close", fail);
    socket.prependOnceListener(event, done);
  });
}
