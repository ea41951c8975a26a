import { setTimeout as delay } from "node:timers/promises";
import type { HistoryRecorder } from "../nemesis/recorder.ts";
import type { Caller } from "./callers.ts";
import { describeFlow, type Flow, type History, type RequestRecord } from "./history.ts";

/** The pause between the requests of one flow. Flows that may fail over get more requests than flows to an import. */
const PAUSE_MS = { local: 500, imported: 1_200 };

/** Every seventh request of a flow is slow, so that faults and drains meet requests in flight. */
export const SLOW = { every: 7, holdMs: 300 };

/** An open-loop load on every flow of every running caller. */
export class Load {
  /** The callers that send nothing, because a fault has stopped them. */
  readonly paused = new Set<Caller>();
  readonly #callers: readonly Caller[];
  readonly #recorder: HistoryRecorder;
  readonly #history: History;
  readonly #open = new Set<Promise<unknown>>();
  readonly #latest = new Map<Flow, RequestRecord>();
  #lastId = 0;

  constructor(callers: readonly Caller[], recorder: HistoryRecorder, history: History) {
    this.#callers = callers;
    this.#recorder = recorder;
    this.#history = history;
  }

  get flows(): Flow[] {
    return this.#callers.flatMap((caller) => (this.paused.has(caller) ? [] : caller.flows));
  }

  async start(): Promise<void> {
    for (const [i, flow] of this.flows.entries()) {
      let turn = i;
      this.#recorder.load(flow.to === undefined ? PAUSE_MS.local : PAUSE_MS.imported, async () => {
        if (!this.paused.has(this.#callerOf(flow)))
          await this.send(flow, ++turn % SLOW.every === 0 ? SLOW.holdMs : 0);
      });
      await delay(PAUSE_MS.imported / this.flows.length);
    }
  }

  async send(flow: Flow, holdMs = 0, uploadBytes = 0): Promise<RequestRecord> {
    const question = { id: ++this.#lastId, holdMs };
    const sent = uploadBytes === 0 ? question : { ...question, upload: "x".repeat(uploadBytes) };
    const outcome = this.#recorder.timed(() => this.#callerOf(flow).send(flow, sent));
    this.#open.add(outcome);
    const record = { ...flow, ...question, ...(await outcome) };
    this.#open.delete(outcome);
    this.#history.requests.push(record);
    if (record.id > (this.#latest.get(flow)?.id ?? 0)) this.#latest.set(flow, record);
    return record;
  }

  /** Returns a check that lists the selected flows whose latest request is older than this call, or is not as wanted. */
  pending(
    selects: (flow: Flow) => boolean,
    isWanted: (request: RequestRecord) => boolean = isServedAsNamed,
  ): () => string[] {
    const [afterId, flows] = [this.#lastId, this.flows.filter(selects)];
    if (flows.length === 0) throw new Error("the check selects no flow");
    return () =>
      flows
        .filter((flow) => {
          const latest = this.#latest.get(flow);
          return latest === undefined || latest.id <= afterId || !isWanted(latest);
        })
        .map(describeFlow);
  }

  /** Waits for the requests that are in flight now. */
  async flush(): Promise<void> {
    await Promise.all(this.#open);
  }

  async stop(): Promise<void> {
    for (const caller of this.#callers) this.paused.add(caller);
    await this.flush();
  }

  #callerOf(flow: Flow): Caller {
    return this.#callers.find(({ name }) => name === flow.caller) as Caller;
  }
}

function isServedAsNamed({ from, to, answer }: RequestRecord): boolean {
  return answer?.region === (to ?? from);
}
