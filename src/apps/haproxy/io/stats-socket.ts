import { MeshError, type MeshErrorCode } from "../../../shared/core/mesh-error.ts";
import { dial } from "../../../shared/listener/dial.ts";

/** HAProxy responds within milliseconds, so a process that exceeds this timeout is hung. */
const ANSWER_TIMEOUT_MS = 5_000;

/** Far larger than the statistics of the largest backend (1 kB per server). */
const MAX_ANSWER_BYTES = 64 * 1024 * 1024;

/**
 * Sends semicolon-separated commands to a `stats socket` and returns the output. Each call opens a new connection,
 * because after a reload an existing connection would still reach the old process.
 * @param socket a path, or `host:port`
 * @throws MeshError UNREACHABLE, TIMEOUT or PERMISSION_DENIED
 */
export function sendHaproxyCommands(socket: string, commands: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const connection = dial(socket);
    const fail = (code: MeshErrorCode, why: string): void => {
      connection.destroy();
      reject(new MeshError(code, `HAProxy at ${socket}: ${why}`));
    };
    let answer = "";
    connection.setEncoding("utf8");
    connection.setTimeout(ANSWER_TIMEOUT_MS, () =>
      fail("TIMEOUT", `no answer within ${ANSWER_TIMEOUT_MS / 1_000} s`),
    );
    connection.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EACCES") fail("UNREACHABLE", error.message);
      else
        fail(
          "PERMISSION_DENIED",
          "this user may not open the socket; add it to the socket's group",
        );
    });
    connection.on("data", (text: string) => {
      answer += text;
      if (answer.length > MAX_ANSWER_BYTES) fail("PROTOCOL_VIOLATION", "its answer has no end");
    });
    connection.on("end", () => resolve(answer.trim()));
    connection.write(`${commands}\n`);
  });
}
