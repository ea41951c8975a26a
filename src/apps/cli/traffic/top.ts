import type { Command } from "commander";
import { z } from "zod";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { serviceKey } from "../../../core/model/names.ts";
import type { TrafficCounters } from "../../../ports/traffic-counters.ts";
import { pause } from "../../../timing/pause.ts";
import { askAgent, DEFAULT_AGENT, withAgent } from "../ask-agent.ts";
import { type ConnectionOptions, serviceOf, withConnection } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { LiveText } from "../live-text.ts";
import { printJson } from "../output.ts";
import { untilStopped } from "../until-stopped.ts";
import type { Verdict } from "../verdict.ts";
import { type ServiceRates, trafficBetween } from "./traffic-rates.ts";
import { trafficTable } from "./traffic-table.ts";

const REFRESH_MS = 1_000;

/** Seconds that the live figures go back: one has too few requests for a p99. */
const WINDOW = 10;

interface TopOptions extends ConnectionOptions {
  readonly agent?: string;
  readonly once?: boolean;
}

const ATTEMPTS = {
  inFlight: z.number(),
  begun: z.number(),
  succeeded: z.number(),
  failed: z.number(),
  latencyCounts: z.array(z.number()),
  latencyLowerCounts: z.array(z.number()).optional(),
};

const PAGE: z.ZodType<TrafficCounters> = z.object({
  atMs: z.number(),
  latencyBoundsMs: z.array(z.number()),
  services: z.array(
    z.object({
      service: z.string(),
      ejections: z.number(),
      endpoints: z.array(
        z.object({
          id: z.string(),
          registrationId: z.string(),
          weight: z.number(),
          ejected: z.string(),
          ...ATTEMPTS,
        }),
      ),
      ...ATTEMPTS,
    }),
  ),
});

/** `weir top [SERVICE]`: what an agent sends to each endpoint, and how that goes. */
export function defineTop(command: Command, context: CliContext, verdict: Verdict): void {
  withAgent(withConnection(command), `the agent's admin port (default ${DEFAULT_AGENT})`)
    .argument("[service]", "its name, or NAMESPACE/NAME; all that the agent knows when left out")
    .option("--once", "print one table, of the next second, and end")
    .action(async (text: string | undefined, options: TopOptions) => {
      const read = () => readCounters(context, options, text);
      const isLive = !options.once && options.output === "table" && context.terminal.size();
      if (isLive) verdict.exitCode = await showLive(context, read);
      else printOnce(context, options, await trafficOfNextSecond(context, read));
    });
}

function readCounters(
  context: CliContext,
  options: TopOptions,
  text: string | undefined,
): Promise<TrafficCounters> {
  const { agent = DEFAULT_AGENT } = options;
  if (text === undefined) return askAgent(context, options, agent, "/traffic", PAGE);
  const { namespace, service } = serviceOf(context, options, text);
  const query = new URLSearchParams({ service: serviceKey(namespace, service) });
  return askAgent(context, options, agent, `/traffic?${query}`, PAGE);
}

async function trafficOfNextSecond(
  { clock }: CliContext,
  read: () => Promise<TrafficCounters>,
): Promise<ServiceRates[]> {
  const before = await read();
  await pause(clock, REFRESH_MS);
  const after = await read();
  if (after.atMs > before.atMs) return trafficBetween(before, after);
  throw new MeshError("UNREACHABLE", "the agent was restarted just now: try again");
}

function printOnce(
  context: CliContext,
  { output }: TopOptions,
  services: readonly ServiceRates[],
): void {
  const { terminal } = context;
  if (output === "json") printJson(context, { services });
  else if (services.length > 0) terminal.out(trafficTable(services, terminal.hasColours));
  else terminal.say(NO_SERVICE);
}

const NO_SERVICE = "this agent knows no service yet: it learns of one with the first request to it";

/** Until Ctrl-C. @returns the exit code */
function showLive(context: CliContext, read: () => Promise<TrafficCounters>): Promise<number> {
  const view = new LiveText(context.terminal);
  const looks: TrafficCounters[] = [];
  return untilStopped(context, REFRESH_MS, async () => {
    const newest = await read();
    // Another run of the agent counts from 0.
    if (newest.atMs <= (looks.at(-1)?.atMs ?? 0)) looks.length = 0;
    looks.push(newest);
    if (looks.length > WINDOW + 1) looks.shift();
    const [oldest = newest] = looks;
    if (oldest === newest) return;
    const services = trafficBetween(oldest, newest);
    view.show(services.length === 0 ? NO_SERVICE : trafficTable(services, false));
  });
}
