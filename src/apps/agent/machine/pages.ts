import { errorMessage } from "../../../core/model/mesh-error.ts";
import { METRICS_CONTENT_TYPE, MetricsText } from "../../../core/model/metrics-text.ts";
import type { PlainRoutes } from "../../../ports/admin-http.ts";
import type { HttpAnswer } from "../../../ports/http-answer.ts";
import { mergedMetrics } from "../workers/core/merged-metrics.ts";
import type { Program } from "./program.ts";

const OF_PROGRAMS = ["/endpoints", "/explain", "/instances", "/resources", "/tap", "/traffic"];

export interface MachinePagesInput {
  readonly version: string;
  readonly config: () => unknown;
  readonly programs: () => readonly Program[];
  /** False after a reload that was refused, or that needs a restart. */
  readonly isFileInForce: () => boolean;
}

/** The admin pages for all programs together. Each program has the others at a port of its own. */
export function machinePages(input: MachinePagesInput): PlainRoutes {
  const { version, config, programs } = input;
  const all =
    (word: string): PlainRoutes[string] =>
    (request) => {
      const only = request.query.get("program");
      const asked = programs().filter(({ config }) => (only ?? config.program) === config.program);
      const missing = asked.flatMap((one) => whyNot(one, request.path));
      if (only !== undefined && asked.length === 0)
        missing.push("there is no such program; write NAMESPACE/SERVICE");
      const status = missing.length === 0 ? 200 : 503;
      return { status, body: `${missing.join("\n") || word}\n` };
    };
  const elsewhere = (): HttpAnswer => {
    const ports = programs().flatMap(({ config, agent }) =>
      agent ? `${agent.adminAddress} for ${config.program}` : [],
    );
    return { status: 400, body: `ask the admin port of one program: ${ports.join(", ")}\n` };
  };
  return {
    ...Object.fromEntries(OF_PROGRAMS.map((path) => [path, elsewhere])),
    "/healthz": () => ({ status: 200, body: "ok\n" }),
    "/ready": all("ready"),
    "/readyz": all("ready"),
    "/serving": all("serving"),
    "/metrics": () => ({
      status: 200,
      contentType: METRICS_CONTENT_TYPE,
      body: metricsOf(programs(), input.isFileInForce()),
    }),
    "/programs": () => ({ status: 200, body: { programs: programs().map(programView) } }),
    "/config": () => ({ status: 200, body: config() }),
    "/version": () => ({ status: 200, body: { name: "weir agent", version } }),
  };
}

export function programView({ config, agent, problem, notApplied }: Program) {
  return {
    service: config.program,
    listen: agent?.listenAddress ?? config.listen,
    ...(agent ? { admin: agent.adminAddress } : { problem: errorMessage(problem) }),
    ...(notApplied !== undefined && { notApplied: errorMessage(notApplied) }),
  };
}

function pageOf({ agent }: Program, path: string): HttpAnswer | undefined {
  return agent?.pages[path]?.({ path, query: new Map() });
}

function whyNot(program: Program, path: string): string[] {
  const page = pageOf(program, path);
  if (page?.status === 200) return [];
  const text = page === undefined ? errorMessage(program.problem) : String(page.body).trimEnd();
  return text.split("\n").map((line) => `${program.config.program}: ${line}`);
}

function metricsOf(programs: readonly Program[], isFileInForce: boolean): string {
  const own = new MetricsText();
  const isApplied = isFileInForce && programs.every(({ notApplied }) => notApplied === undefined);
  own.gauge(
    "weir_agent_programs_reload_applied",
    "0 if the last reload was not fully applied, so some previous settings remain in effect. Applies to agents that use the programs setting.",
    [{ labels: {}, value: isApplied ? 1 : 0 }],
  );
  own.gauge(
    "weir_agent_program_up",
    "1 while the listeners are open for this entry of the programs setting.",
    programs.map(({ config, agent }) => ({
      labels: { program: config.program },
      value: agent === undefined ? 0 : 1,
    })),
  );
  const running = programs.filter(({ agent }) => agent !== undefined);
  const texts = running.map((one, i) => {
    const label = `program="${one.config.program}"`;
    const text = String(pageOf(one, "/metrics")?.body).replace(
      /^(weir_\w+)(\{?)/gm,
      (_, name: string, brace: string) => `${name}{${label}${brace ? "," : "}"}`,
    );
    return i === 0 ? text : text.replace(/^process_.*\n/gm, "");
  });
  return mergedMetrics([own.toString(), ...texts]);
}
