import type { Clock } from "../../../../ports/clock.ts";
import { pause } from "../../../../timing/pause.ts";
import type {
  Answer,
  Authority,
  AuthorityFailure,
  Challenge,
  Keys,
  OrderState,
  Pair,
} from "./ports/acme.ts";
import type { Site } from "./site.ts";

/** An order takes seconds. With waits that grow by this much, it is put off after three and a half minutes. */
const POLL_STEP_MS = 250;
const MAX_POLLS = 40;

export interface OrderDependencies {
  readonly authority: Authority;
  readonly keys: Keys;
  readonly clock: Clock;
  /** Resolves when all gateways serve it, or one has had its time. */
  readonly present: (challenge: Challenge) => Promise<void>;
  readonly isStopped: () => boolean;
}

/** Takes a site's order to its end: one that was begun earlier, or else a new one. */
export async function completeOrder(site: Site, deps: OrderDependencies): Answer<Pair> {
  const { authority, keys } = deps;
  const { order } = site;
  if (order !== undefined) {
    const state = await authority.stateOf(order.url);
    // An order expires, and one that ran while this gateway was down has failed.
    const isLost = "value" in state ? state.value.status === "invalid" : state.kind === "refused";
    if (!isLost) return "value" in state ? follow(site.host, order, deps) : state;
  }
  const opened = await authority.open(site.host);
  if (!("value" in opened)) return opened;
  const begun = { url: opened.value, key: keys.newKey() };
  await site.begin(begun.url, begun.key);
  return follow(site.host, begun, deps);
}

async function follow(
  host: string,
  { url, key }: { readonly url: string; readonly key: string },
  deps: OrderDependencies,
): Answer<Pair> {
  for (let polls = 1; polls <= MAX_POLLS && !deps.isStopped(); polls++) {
    const answer = await deps.authority.stateOf(url);
    if (!("value" in answer)) return answer;
    const state = answer.value;
    if (state.status === "valid") return { value: { cert: state.cert, key } };
    const failure = await advance(state, host, key, deps);
    if (failure !== undefined) return failure;
    await pause(deps.clock, polls * POLL_STEP_MS);
  }
  return { kind: "away", problem: "the authority has not completed the order in time" };
}

async function advance(
  state: OrderState,
  host: string,
  key: string,
  { present, isStopped }: OrderDependencies,
): Promise<AuthorityFailure | undefined> {
  if (state.status === "invalid") return { kind: "refused", problem: state.problem };
  let answer: Awaited<Answer<unknown>> | undefined;
  if (state.status === "ready") answer = await state.finalize(host, key);
  if (state.status === "pending") {
    await present(state.challenge);
    if (!isStopped()) answer = await state.validate?.();
  }
  return answer === undefined || "value" in answer ? undefined : answer;
}
