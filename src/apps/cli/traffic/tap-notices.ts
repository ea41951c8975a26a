import { counted } from "../../../core/model/counted.ts";
import { formatDuration } from "../../../core/model/duration-text.ts";
import { TAP_ENDS_AFTER_MS, type TapLook } from "../../../core/tap/tap.ts";

/** More would not fit into a line. */
const MAX_NAMED = 5;

/** What `weir tap` says besides the requests: whose requests it shows, and what it misses. Each change is said once. */
export class TapNotices {
  readonly #service: string;
  #last: { readonly look: TapLook; readonly atMs: number } | undefined;

  constructor(service: string) {
    this.#service = service;
  }

  of(look: TapLook, nowMs: number): string[] {
    const last = this.#last;
    this.#last = { look, atMs: nowMs };
    const said = new Set(last?.look.gaps.map(({ message }) => message));
    const pauseMs = nowMs - (last?.atMs ?? nowMs);
    return [
      ...(last === undefined ? [this.#heading(look)] : []),
      ...look.gaps.map(({ message }) => message).filter((message) => !said.has(message)),
      ...(last === undefined ? [] : changes(last.look, look)),
      ...(pauseMs > TAP_ENDS_AFTER_MS
        ? [`requests of the last ${formatDuration(pauseMs)} may be missing: the tap had ended`]
        : []),
      ...(look.leftOut > 0
        ? [`${counted(look.leftOut, "more request")} came too fast to be shown`]
        : []),
    ];
  }

  #heading({ agentIds }: TapLook): string {
    return agentIds.length === 0
      ? `requests to ${this.#service}, once an agent is seen to call or serve it:`
      : `requests to ${this.#service} that pass ${named(agentIds)}:`;
  }
}

function changes(before: TapLook, now: TapLook): string[] {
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
