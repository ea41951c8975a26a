import { formatCountOf } from "../../../shared/core/counted.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { TAP_IDLE_TIMEOUT_MS, type TapBatch } from "../../../telemetry/core/tap/tap.ts";

/** The number of agent ids that fit on one line. */
const MAX_NAMED = 5;

/**
 * Produces the messages of `weir tap` about which agents are tapped and which data is missing. Reports each change
 * once.
 */
export class TapNotices {
  readonly #service: string;
  #last: { readonly batch: TapBatch; readonly atMs: number } | undefined;

  constructor(service: string) {
    this.#service = service;
  }

  of(batch: TapBatch, nowMs: number): string[] {
    const last = this.#last;
    this.#last = { batch, atMs: nowMs };
    const said = new Set(last?.batch.gaps.map(({ message }) => message));
    const pauseMs = nowMs - (last?.atMs ?? nowMs);
    return [
      ...(last === undefined ? [this.#heading(batch)] : []),
      ...batch.gaps.map(({ message }) => message).filter((message) => !said.has(message)),
      ...(last === undefined ? [] : changes(last.batch, batch)),
      ...(pauseMs > TAP_IDLE_TIMEOUT_MS
        ? [`requests of the last ${formatDuration(pauseMs)} may be missing: the tap had ended`]
        : []),
      ...(batch.leftOut > 0
        ? [`${formatCountOf(batch.leftOut, "more request")} came too fast to be shown`]
        : []),
    ];
  }

  #heading({ agentIds }: TapBatch): string {
    return agentIds.length === 0
      ? `requests to ${this.#service}, once an agent is seen to call or serve it:`
      : `requests to ${this.#service} that pass ${named(agentIds)}:`;
  }
}

function changes(before: TapBatch, now: TapBatch): string[] {
  const former = new Set(before.agentIds);
  const explained = new Set([...now.agentIds, ...now.gaps.map(({ agentId }) => agentId)]);
  const come = now.agentIds.filter((id) => !former.has(id));
  const gone = before.agentIds.filter((id) => !explained.has(id));
  return [
    ...(gone.length > 0 ? [`no longer tapping ${named(gone)}`] : []),
    ...(come.length > 0 ? [`now tapping ${named(come)}`] : []),
  ];
}

function named(ids: readonly string[]): string {
  const names = ids.toSorted().slice(0, MAX_NAMED).join(", ");
  if (ids.length === 1) return `the agent ${names}`;
  return `${ids.length} agents (${names}${ids.length > MAX_NAMED ? ", ..." : ""})`;
}
