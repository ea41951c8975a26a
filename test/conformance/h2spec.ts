import { readFile } from "node:fs/promises";
import { createServer as createHttp1Server } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { Protocol } from "../../src/gen/weir/v1/types.ts";
import { serveLocally } from "../support/harness/local-server.ts";
import {
  buildSuiteProgram,
  type FailedSuiteCase,
  runUntilExit,
  type SuiteEnvironment,
  type SuiteResult,
  startAgentInFront,
} from "./suite.ts";

/** A generous limit for the whole run. A failing case takes 2 s. */
const TIMEOUT_MS = 600_000;

/** h2spec skips cases of flow control if the response has fewer than five bytes. */
const BODY = "a response of some length\n";

/** Runs h2spec. A case must pass with both HTTP/1.1 and HTTP/2 instances, which the agent proxies differently. */
export async function runH2spec(mesh: SuiteEnvironment): Promise<SuiteResult> {
  const program = await buildSuiteProgram("github.com/summerwind/h2spec/cmd/h2spec");
  const results = await Promise.all([
    runH2specAgainst(mesh, program, "http2"),
    runH2specAgainst(mesh, program, "http1"),
  ]);
  const byName = Map.groupBy(
    results.flatMap(({ failures }) => failures),
    ({ name }) => name,
  );
  return {
    total: results[0].total,
    failures: [...byName].map(([name, failures]) => ({
      name,
      message: failures.map(({ message }) => message).join("\n"),
    })),
  };
}

async function runH2specAgainst(
  mesh: SuiteEnvironment,
  program: string,
  kind: "http1" | "http2",
): Promise<SuiteResult> {
  const name = `h2spec-${kind}`;
  const server = kind === "http1" ? createHttp1Server(respond) : createHttp2Server(respond);
  const { port } = await serveLocally(server);
  const protocol = kind === "http1" ? Protocol.PROTOCOL_HTTP1 : Protocol.PROTOCOL_HTTP2;
  const front = await startAgentInFront(mesh, { name, port, protocol });
  const reportPath = join(mesh.stage.directory, `${name}.xml`);
  const command = [program, "-h", "127.0.0.1", "-p", String(front.port), "-j", reportPath];
  const { output } = await runUntilExit(mesh.stage, name, command, TIMEOUT_MS);
  front.stop();
  server.close();
  const report = await readFile(reportPath, "utf8").catch((cause: unknown) => {
    throw new Error(`h2spec did not finish:\n${output.slice(-1_000)}`, { cause });
  });
  return readReport(report, `${kind} instance`);
}

/** Responds after the whole request, so that a stream stays open while h2spec violates the protocol on it. */
function respond(request: Readable, response: { end(body: string): unknown }): void {
  request.on("error", () => undefined);
  request.once("end", () => response.end(BODY)).resume();
}

/** Parses h2spec's JUnit report. A skipped case counts as failed. */
function readReport(report: string, instance: string): SuiteResult {
  const failures: FailedSuiteCase[] = [];
  const numbers = new Map<string, number>();
  const cases = [
    ...report.matchAll(/<testcase package="(.*?)" classname="(.*?)".*?>(.*?)<\/testcase>/gs),
  ];
  for (const [, section = "", title = "", content = ""] of cases) {
    const number = (numbers.get(section) ?? 0) + 1;
    numbers.set(section, number);
    if (content.trim() === "") continue;
    const text = content
      .replace(/<\/?(failure|error)>/g, "")
      .replace(/<skipped>.*/s, "skipped")
      .trim();
    // Pass the first word of this name to h2spec to run only this case.
    const name = `${section}/${number} ${title.replaceAll("&#34;", '"').replaceAll("&#39;", "'")}`;
    failures.push({ name, message: `${instance}: ${describe(text)}` });
  }
  return { total: cases.length, failures };
}

/** Formats an h2spec failure, whose lines are the acceptable results followed by the actual result. */
function describe(text: string): string {
  const lines = text.split("\n");
  const actual = lines.pop();
  return lines.length === 0 ? text : `expected ${lines.join(" or ")}, got ${actual}`;
}
