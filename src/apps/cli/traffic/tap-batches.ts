import { type Command, Option } from "commander";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { mergeTapBatches } from "../../../telemetry/core/tap/merge-batches.ts";
import {
  TAP_COUNT_INTERVAL_MS,
  type TapQuery,
  tapBatchWithGap,
} from "../../../telemetry/core/tap/tap.ts";
import { addAgentOption, DEFAULT_AGENT_ADMIN } from "../ask-agent.ts";
import { addClientOptions, type ConnectionOptions } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { localAgents } from "../local-agents.ts";
import { AgentTapPoller, type PolledTapBatch } from "./agent-tap-poller.ts";
import { ControlPlaneTapPoller } from "./plane-tap-poller.ts";

export interface TapPollOptions extends ConnectionOptions {
  readonly agent?: string;
  readonly agentId?: string;
}

export type TapPollFunction = () => Promise<PolledTapBatch>;

export function addAgentOptions(command: Command): Command {
  const id = new Option(
    "--agent-id <id>",
    "show only traffic from the agent with this ID, as listed by `weir agents`",
  );
  return addAgentOption(
    addClientOptions(command),
    "query the agent at this admin address instead of the control plane",
  ).addOption(id.conflicts("agent"));
}

/**
 * Runs `use` with a function that polls the selected agents. Falls back to the local agents if the control plane cannot
 * tap.
 * @throws MeshError if the first poll fails
 */
export async function withTapPolling<T>(
  context: CliContext,
  options: TapPollOptions,
  target: Omit<TapQuery, "tapId" | "agentId">,
  use: (next: TapPollFunction) => Promise<T>,
): Promise<T> {
  const query = { ...target, tapId: context.newId(), agentId: options.agentId ?? "" };
  if (options.agent !== undefined) {
    const agent = new AgentTapPoller(context, options, query, options.agent);
    return use(() => agent.next());
  }
  const plane = new ControlPlaneTapPoller(context, options, query);
  try {
    const next = await plane.next().then(
      (first) => beginningWith(checked(first, query), () => plane.next()),
      (error: unknown) => localBatches(context, options, query, error),
    );
    return await use(next);
  } finally {
    plane.close();
  }
}

function beginningWith(first: PolledTapBatch, next: TapPollFunction): TapPollFunction {
  const waiting = [first];
  return async () => waiting.pop() ?? (await next());
}

function checked(
  batch: PolledTapBatch,
  { agentId, namespace, service, counts }: TapQuery,
): PolledTapBatch {
  if (agentId === "" || batch.agentIds.length + batch.gaps.length > 0) return batch;
  const verb = counts ? "calls" : "calls or serves";
  const what = service === "" ? "is connected" : `${verb} ${serviceKey(namespace, service)}`;
  const message = `no agent with the id ${agentId} ${what}; \`weir agents --all-replicas\` lists the ids`;
  throw new MeshError("INSTANCE_NOT_FOUND", message);
}

/** Polls the agents on this machine. @throws `failure`, the control plane's error, if no local agent responds */
async function localBatches(
  context: CliContext,
  options: TapPollOptions,
  query: TapQuery,
  failure: unknown,
): Promise<TapPollFunction> {
  const isOfPlane = failure instanceof MeshError && failure.code !== "INVALID_ARGUMENT";
  if (!isOfPlane || query.agentId !== "") throw failure;
  const addresses = await localAgents(await context.checkProbe());
  // Send the token only to the default port, because any local user can announce another port.
  const { tokenFile: _, ...anonymous } = options;
  const env = { ...context.env, WEIR_TOKEN: undefined, WEIR_TOKEN_FILE: undefined };
  const agents = addresses.map((address) =>
    address === DEFAULT_AGENT_ADMIN
      ? new AgentTapPoller(context, options, query, address)
      : new AgentTapPoller({ ...context, env }, anonymous, query, address),
  );
  const why = tapBatchWithGap(
    "",
    "",
    `only the agents of this machine are shown: ${failure.message}`,
  );
  const next = async (): Promise<PolledTapBatch> => {
    const batches = await Promise.all(agents.map(batchOrGap));
    const { latencyBoundsMs } = batches.find((batch) => batch.latencyBoundsMs) ?? {};
    return { ...mergeTapBatches([why, ...batches]), latencyBoundsMs };
  };
  const first = await next();
  if (first.agentIds.length === 0) throw failure;
  return beginningWith(first, async () => {
    const batch = await next();
    // Failed polls return immediately, but the caller relies on each poll taking TAP_COUNT_INTERVAL_MS.
    if (query.counts && batch.agentIds.length === 0)
      await pause(context.clock, TAP_COUNT_INTERVAL_MS);
    return batch;
  });
}

async function batchOrGap(agent: AgentTapPoller): Promise<PolledTapBatch> {
  try {
    const batch = await agent.next();
    return { ...batch, requests: batch.requests.map((one) => ({ ...one, agent: agent.address })) };
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    const gap = tapBatchWithGap("", agent.address, error.message);
    // No data is missing in this case: an agent that does not know the service has sent it no requests.
    return error.code === "SERVICE_NOT_FOUND" ? { ...gap, gaps: [] } : gap;
  }
}
