import { errorMessage } from "../../../shared/core/mesh-error.ts";
import {
  type MetricFamily,
  MetricsBuilder,
  withLabels,
} from "../../../shared/core/metrics-text.ts";
import { splitSoftwareVersion } from "../../../shared/core/software-version.ts";
import type { AdminRoutes, SyncAdminRoutes } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import { metricsPage } from "../../../shared/http/metrics-page.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import type { MeshProxy } from "../runtime/mesh-proxy.ts";
import type { OpenedProgram, ProgramState } from "./programs.ts";

const OF_PROGRAMS = ["/endpoints", "/explain", "/instances", "/resources", "/tap", "/traffic"];

/** The costs of describing a program's metrics, relative to a typical item of `EventLoopPacer`. */
const PROGRAM_COST = 50;
const SERVICE_COST = 0.05;

export interface ProgramSummary extends Pick<ProgramState, "config" | "problem"> {
  readonly running: OpenedProgram | undefined;
  readonly notApplied?: unknown;
}

export interface MachinePagesInput {
  /** Decides the readiness of the whole agent. Default: the agent is ready when all programs are ready. */
  readonly whyNotReady?: () => readonly string[];
  readonly version: string;
  readonly config: () => unknown;
  readonly programs: () => readonly ProgramSummary[];
  /** Whether the settings file is fully applied. False after a reload that failed or needs a restart. */
  readonly isFileInForce: () => boolean;
}

export interface ProgramView {
  readonly service: string;
  /** The address of the entry's request port; `""` if it has none. */
  readonly listen: string;
  readonly admin?: string;
  readonly problem?: string;
  readonly notApplied?: string;
}

/** The admin pages that cover all programs. Each program serves its own pages on its own admin port. */
export function machinePages(input: MachinePagesInput): AdminRoutes {
  const { version, config, programs } = input;
  const check =
    (word: string, whyNot: (proxy: MeshProxy) => readonly string[]): SyncAdminRoutes[string] =>
    ({ query }) => {
      const only = query.get("program");
      const asked = programs().filter((one) => (only ?? one.config.program) === one.config.program);
      const missing = asked.flatMap(({ config: { program }, running, problem }) => {
        const causes = running ? whyNot(running.application.proxy) : [errorMessage(problem)];
        return causes.map((cause) => `${program}: ${cause}`);
      });
      if (only !== undefined && asked.length === 0)
        missing.push("there is no such program; write NAMESPACE/SERVICE");
      return checkAnswer(word, missing);
    };
  const elsewhere = (): HttpAnswer => {
    const ports = programs()
      .map(programView)
      .flatMap(({ service, admin }) => (admin ? `${admin} for ${service}` : []));
    return { status: 400, body: `ask the admin port of one program: ${ports.join(", ")}\n` };
  };
  const programsReady = check("ready", (proxy) => proxy.whyNotReady());
  const ready: SyncAdminRoutes[string] = (request) =>
    input.whyNotReady === undefined || request.query.has("program")
      ? programsReady(request)
      : checkAnswer("ready", input.whyNotReady());
  return {
    ...Object.fromEntries(OF_PROGRAMS.map((path) => [path, elsewhere])),
    "/healthz": () => ({ status: 200, body: "ok\n" }),
    "/ready": ready,
    "/readyz": ready,
    "/serving": check("serving", (proxy) => [...proxy.whyNotReady(), ...proxy.whyNotServing()]),
    "/metrics": async () => metricsPage(await metricsOf(programs(), input.isFileInForce())),
    "/programs": () => ({ status: 200, body: { programs: programs().map(programView) } }),
    "/config": () => ({ status: 200, body: config() }),
    "/version": () => ({
      status: 200,
      body: { name: "weir agent", ...splitSoftwareVersion(version) },
    }),
  };
}

function checkAnswer(word: string, missing: readonly string[]): HttpAnswer {
  return { status: missing.length === 0 ? 200 : 503, body: `${missing.join("\n") || word}\n` };
}

export function programView({ config, running, problem, notApplied }: ProgramSummary): ProgramView {
  return {
    service: config.program,
    listen: running?.application.listenAddress ?? config.listen,
    ...(running
      ? { admin: running.application.proxy.adminAddress }
      : { problem: errorMessage(problem) }),
    ...(notApplied !== undefined && { notApplied: errorMessage(notApplied) }),
  };
}

async function metricsOf(
  programs: readonly ProgramSummary[],
  isFileInForce: boolean,
): Promise<MetricFamily[]> {
  const own = new MetricsBuilder();
  own.gauge(
    "weir_agent_programs_reload_applied",
    "0 if the last reload was not fully applied, so some previous settings remain in effect. Applies to agents that use the programs setting.",
    [{ value: isFileInForce ? 1 : 0 }],
  );
  own.gauge(
    "weir_agent_program_up",
    "1 while the listeners are open for this entry of the programs setting.",
    programs.map(({ config, running }) => ({
      labels: { program: config.program },
      value: running ? 1 : 0,
    })),
  );
  const proxies = programs.flatMap(({ config: { program }, running }) =>
    running ? [{ program, proxy: running.application.proxy }] : [],
  );
  const sources = await new EventLoopPacer().map(
    proxies,
    ({ program, proxy }) => ({ program, families: proxy.metrics() }),
    ({ proxy }) => PROGRAM_COST + proxy.plane.table.size * SERVICE_COST,
  );
  const isOfProcess = ({ name }: MetricFamily): boolean =>
    /^process_|_admission_|_log_lines_|_overloaded$/.test(name);
  const labelled = sources.flatMap(({ program, families }) =>
    families
      .filter((family) => !isOfProcess(family))
      .map((family) => withLabels(family, { program })),
  );
  return [...own.families, ...labelled, ...(sources[0]?.families.filter(isOfProcess) ?? [])];
}
