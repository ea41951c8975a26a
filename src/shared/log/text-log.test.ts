import { expect, test } from "vitest";
import { createTextLog } from "./text-log.ts";

function linesOf(level: string, use: (log: ReturnType<typeof createTextLog>) => void): string[] {
  const lines: string[] = [];
  const now = () => new Date(2026, 0, 2, 17, 49, 2);
  use(
    createTextLog({
      level,
      name: "agent",
      hasColours: false,
      now,
      write: (line) => lines.push(line),
    }),
  );
  return lines;
}

test("a text log line has the time, program and message, and shows the level only for warnings and errors", () => {
  const lines = linesOf("info", (log) => {
    log.debug({}, "not of interest");
    log.info({ id: "web-1", token: "hunter2", zone: "" }, "the agent is up");
    log.warn({ detail: "connection refused", count: 3 }, "the instance is unhealthy");
    log.error({ err: new Error("disk full"), where: { port: 1, token: "hunter2" } }, "no snapshot");
  });
  expect(lines).toEqual([
    "17:49:02 agent  the agent is up  id=web-1",
    '17:49:02 agent  WARN the instance is unhealthy  detail="connection refused" count=3',
    '17:49:02 agent  ERROR no snapshot  disk full where={"port":1}',
  ]);
});

test("control characters from other machines do not reach the terminal", () => {
  const [line] = linesOf("info", (log) => log.info({ id: "a\u001b[2Jb\nc" }, "up"));
  expect(line).toBe("17:49:02 agent  up  id=a [2Jb c");
});

test("the log level `silent` writes nothing", () => {
  expect(linesOf("silent", (log) => log.error({}, "no"))).toEqual([]);
});
