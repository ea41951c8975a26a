import type { InstanceListRecord } from "../history.ts";
import { describeProcess, type GuaranteeTimeline, type InvariantViolation } from "./timeline.ts";
import { viewViolation } from "./view-laws.ts";

/** Checks that, after all repairs, every viewer lists exactly the latest running process of each instance id. */
export function finalStateViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  const { views, stamps } = timeline.history.last;
  const unanswered = stamps
    .filter(({ stamp }) => stamp === undefined)
    .map(({ viewer, service, startMs }) => ({
      law: "end-unanswered",
      atMs: startMs,
      subject: `${service} at ${viewer}`,
      detail: "its Route cannot be read",
    }));
  return [
    ...views.flatMap((view) => wrongView(timeline, view)),
    ...unanswered,
    ...disagreements(timeline),
  ];
}

/** Reports processes that were not stopped but never became ready. */
export function neverReadyViolations({ history }: GuaranteeTimeline): InvariantViolation[] {
  return history.processes
    .filter(({ readyMs, stoppedMs }) => readyMs === undefined && stoppedMs === undefined)
    .map((one) => ({
      law: "never-ready",
      atMs: one.startedMs,
      subject: one.service,
      detail: describeProcess(one),
    }));
}

/** Reports programs that exited unexpectedly. */
export function unexpectedExitViolations({ history }: GuaranteeTimeline): InvariantViolation[] {
  return history.exits.map(({ atMs, program, exit }) => ({
    law: "program-ended",
    atMs,
    subject: program,
    detail: `with ${exit}`,
  }));
}

/** Reports failed recovery steps, such as restoring redundancy or rejecting machines that a rebuild revoked. */
export function recoveryViolations({ history }: GuaranteeTimeline): InvariantViolation[] {
  return history.recoveries.flatMap(({ name, failure, startMs }) =>
    failure === undefined
      ? []
      : { law: "recovery-failed", atMs: startMs, subject: name, detail: failure },
  );
}

function wrongView(timeline: GuaranteeTimeline, view: InstanceListRecord): InvariantViolation[] {
  if (view.refusal !== undefined || view.isPartial) {
    return [viewViolation(view, "end-unanswered", view.refusal ?? "it is not complete")];
  }
  return timeline.history.processes.flatMap((one) => {
    if (one.service !== view.service || one.readyMs === undefined) return [];
    const isServed = view.serving.includes(one.port);
    if (!timeline.holdsItsId(one, view.endMs)) {
      return isServed ? viewViolation(view, "end-stale", describeProcess(one)) : [];
    }
    return isServed || timeline.mayBeForgotten(one, view.endMs)
      ? []
      : viewViolation(view, "end-missing", describeProcess(one));
  });
}

function disagreements({ history: { last } }: GuaranteeTimeline): InvariantViolation[] {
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
