import type { ViewRecord } from "../history.ts";
import { nameOf, type Timeline, type Violation } from "./timeline.ts";
import { violationIn } from "./view-laws.ts";

/** Once all is repaired, everybody lists the latest process of each id that runs, and no other. */
export function wrongEnd(timeline: Timeline): Violation[] {
  const { views, stamps } = timeline.history.last;
  const unanswered = stamps
    .filter(({ stamp }) => stamp === undefined)
    .map(({ viewer, service, startMs }) => ({
      ...{ law: "end-unanswered", atMs: startMs },
      ...{ subject: `${service} at ${viewer}`, detail: "its Route cannot be read" },
    }));
  return [
    ...views.flatMap((view) => wrongView(timeline, view)),
    ...unanswered,
    ...disagreements(timeline),
  ];
}

/** Every process that was left to run has become ready. */
export function neverReady({ history }: Timeline): Violation[] {
  return history.processes
    .filter(({ readyMs, stoppedMs }) => readyMs === undefined && stoppedMs === undefined)
    .map((one) => ({
      law: "never-ready",
      atMs: one.startedMs,
      subject: one.service,
      detail: nameOf(one),
    }));
}

/** No program ends by itself. */
export function unaskedExits({ history }: Timeline): Violation[] {
  return history.exits.map(({ atMs, program, exit }) => ({
    ...{ law: "program-ended", atMs },
    ...{ subject: program, detail: `with ${exit}` },
  }));
}

/** The cluster regains its redundancy, and shuts out the machines that a rebuild has revoked. */
export function failedRecoveries({ history }: Timeline): Violation[] {
  return history.recoveries.flatMap(({ name, failure, startMs }) =>
    failure === undefined
      ? []
      : { law: "recovery-failed", atMs: startMs, subject: name, detail: failure },
  );
}

function wrongView(timeline: Timeline, view: ViewRecord): Violation[] {
  if (view.refusal !== undefined || view.isPartial) {
    return [violationIn(view, "end-unanswered", view.refusal ?? "it is not complete")];
  }
  return timeline.history.processes.flatMap((one) => {
    if (one.service !== view.service || one.readyMs === undefined) return [];
    const isServed = view.serving.includes(one.port);
    if (!timeline.holdsItsId(one, view.endMs)) {
      return isServed ? violationIn(view, "end-stale", nameOf(one)) : [];
    }
    return isServed || timeline.mayBeForgotten(one, view.endMs)
      ? []
      : violationIn(view, "end-missing", nameOf(one));
  });
}

function disagreements({ history: { last } }: Timeline): Violation[] {
  const lists = last.views
    .filter(({ refusal }) => refusal === undefined)
    .map((view) => ({
      ...view,
      subject: `${view.service} in ${view.registry}`,
      says: `[${view.serving.toSorted()}], failing [${view.failing.toSorted()}]`,
    }));
  const routes = last.stamps
    .filter(({ stamp }) => stamp !== undefined)
    .map((one) => ({ ...one, subject: `the Route of ${one.service}`, says: `${one.stamp}` }));
  const groups = Map.groupBy([...lists, ...routes], ({ subject }) => subject);
  return [...groups].flatMap(([subject, group]) => {
    if (new Set(group.map(({ says }) => says)).size === 1) return [];
    const detail = group.map(({ viewer, says }) => `${viewer}: ${says}`).join("; ");
    return { law: "end-disagreement", atMs: group[0]?.startMs ?? 0, subject, detail };
  });
}
