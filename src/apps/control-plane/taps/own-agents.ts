import type { ReplicaKnowledge } from "../../../discovery/core/replica-knowledge.ts";
import type { Follower } from "../../../discovery/follower.ts";
import type { WatchSessions } from "../../../discovery/watch/watch-sessions.ts";
import type { Watcher } from "../../../discovery/watch/watcher.ts";
import type { WatchHello } from "../../../discovery/watch-service.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import {
  mergeTapBatches,
  truncateTappedTraffic,
} from "../../../telemetry/core/tap/merge-batches.ts";
import {
  MAX_TAP_REQUESTS,
  MAX_TAP_ROWS,
  TAP_COUNT_INTERVAL_MS,
  type TapBatch,
  type TapQuery,
  tapBatchWithGap,
} from "../../../telemetry/core/tap/tap.ts";

/** The maximum number of agents polled per replica. Each agent costs two messages per poll. */
const MAX_ASKED = 100;

const MAX_NAMED_GAPS = 10;

/**
 * The smallest fraction of a poll's request limit that one agent gets, so that many idle agents do not starve a busy
 * agent.
 */
const LEAST_SHARE = 1 / 20;

/** The timeout for an agent's response. A tap's expiry time must exceed this plus bus delay and poll interval. */
export const TAP_ANSWER_TIMEOUT_MS = 1_500;

export interface OwnAgentsOptions {
  readonly replicaId: string;
  readonly watches: WatchSessions;
  readonly knowledge: ReplicaKnowledge;
  readonly xds: Required<Pick<Follower, "agentsOf">> & { readonly size: number };
}

/** Polls this replica's agents once, and reports unobservable agents as gaps. */
export async function pollOwnAgents(options: OwnAgentsOptions, query: TapQuery): Promise<TapBatch> {
  const { replicaId, watches, knowledge } = options;
  const chosen = [...watches.watchers].filter(({ hello }) => isChosen(query, hello));
  const concerned = chosen.filter(({ hello, subscriptions }) => uses(query, hello, subscriptions));
  const able = concerned.filter((watcher) => watcher.can("tap"));
  const asked = able.slice(0, MAX_ASKED);
  const share = Math.max(1 / Math.max(1, asked.length), LEAST_SHARE);
  const limit = Math.ceil((query.counts ? MAX_TAP_ROWS : MAX_TAP_REQUESTS) * share);
  // Also poll agents that have not subscribed yet: they record their first request only if the tap is already open.
  const bystanders = chosen
    .filter((watcher) => watcher.can("tap") && !uses(query, watcher.hello, watcher.subscriptions))
    .slice(0, query.counts ? 0 : MAX_ASKED - asked.length);
  const batches = await Promise.all([
    ...asked.map((watcher) => pollAgent(options, watcher, query, limit)),
    ...bystanders.map(async (watcher) => {
      const batch = await pollAgent(options, watcher, query, limit);
      return batch.requests.length > 0 ? batch : { ...batch, agentIds: [], gaps: [] };
    }),
  ]);
  const unable = concerned.filter((watcher) => !watcher.can("tap"));
  const why = "cannot be tapped: it is the library or another proxy";
  const batch = mergeTapBatches([
    ...batches,
    ...unable.map(({ hello: { agentId } }) =>
      tapBatchWithGap(replicaId, agentId, `agent ${agentId} ${why}`),
    ),
    ...lostAgents(options, query),
  ]);
  const sums = [
    [batch.gaps.length - MAX_NAMED_GAPS, "more agent", "cannot be seen"],
    [able.length - MAX_ASKED, "agent", `cannot be asked: a tap takes ${MAX_ASKED} of each replica`],
    [xdsClientCount(options, query), "xDS client", "cannot be tapped"],
  ] as const;
  const more = sums
    .filter(([count]) => count > 0)
    .map(([count, noun, text]) => `${formatCountOf(count, noun)} of replica ${replicaId} ${text}`)
    .concat(knowledge.knowsOwnAgents ? [] : [`replica ${replicaId} ${UNSETTLED}`])
    .map((message) => ({ agentId: "", replicaId, message }));
  return { ...batch, gaps: [...batch.gaps.slice(0, MAX_NAMED_GAPS), ...more] };
}

const UNSETTLED = "has not settled since its start, so agents may still be connecting";

function isChosen(query: TapQuery, { agentId, isDataPlane }: WatchHello): boolean {
  return isDataPlane && (query.agentId === "" || query.agentId === agentId);
}

function uses(
  { namespace, service, counts }: TapQuery,
  { served = [] }: WatchHello,
  subscribed: { has(key: ServiceKey): boolean },
): boolean {
  const key = serviceKey(namespace, service);
  // A tap that asks for counts skips the agents that only serve the service, because only callers count requests.
  return service === "" || subscribed.has(key) || (!counts && served.includes(key));
}

async function pollAgent(
  { replicaId, watches }: OwnAgentsOptions,
  watcher: Watcher,
  query: TapQuery,
  limit: number,
): Promise<TapBatch> {
  const { agentId } = watcher.hello;
  const timeoutMs = TAP_ANSWER_TIMEOUT_MS + (query.counts ? TAP_COUNT_INTERVAL_MS : 0);
  const answer = await watches.questions.ask(watcher, { query, limit }, timeoutMs);
  if (answer === undefined)
    return tapBatchWithGap(replicaId, agentId, `agent ${agentId} does not answer`);
  if (answer.problem !== "")
    return tapBatchWithGap(replicaId, agentId, `agent ${agentId} refuses: ${answer.problem}`);
  const tapped = truncateTappedTraffic(answer, limit);
  const requests = tapped.requests.map((request) => ({ ...request, agent: agentId }));
  return { ...tapped, requests, agentIds: [agentId], gaps: [] };
}

/** Reports disconnected agents as gaps, because they keep sending requests without a control plane. */
function lostAgents({ replicaId, watches }: OwnAgentsOptions, query: TapQuery): TapBatch[] {
  return watches
    .lostAgents()
    .filter(({ hello, services }) => isChosen(query, hello) && uses(query, hello, services))
    .map(({ hello: { agentId } }) =>
      tapBatchWithGap(
        replicaId,
        agentId,
        `agent ${agentId} has lost its connection to replica ${replicaId}`,
      ),
    );
}

function xdsClientCount(
  { xds }: OwnAgentsOptions,
  { namespace, service, agentId }: TapQuery,
): number {
  if (agentId !== "") return 0;
  return service === "" ? xds.size : [...xds.agentsOf(serviceKey(namespace, service))].length;
}
