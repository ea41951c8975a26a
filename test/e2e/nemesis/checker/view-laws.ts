import type { InstanceListRecord } from "../history.ts";
import {
  describeProcess,
  type GuaranteeTimeline,
  type InvariantViolation,
  PROPAGATION_ALLOWANCE_MS,
} from "./timeline.ts";

/** Reports registry responses with missing or deregistered instances, and errors while no fault was active. */
export function viewViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  return timeline.history.views.flatMap((view) =>
    view.refusal === undefined
      ? [...omissions(timeline, view), ...returns(timeline, view)]
      : needlessRefusal(timeline, view),
  );
}

/** Reports replicas that answered a timely heartbeat with "unknown instance". */
export function denialViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  const { denials, processes } = timeline.history;
  return denials.flatMap((denial) => {
    const one = processes.find(({ port }) => port === denial.port);
    if (one === undefined || !timeline.due(one.service, denial).includes(one)) return [];
    if (timeline.isRebuilding(denial)) return [];
    const detail = `it does not know ${describeProcess(one)}`;
    return { law: "instance-denied", atMs: denial.startMs, subject: denial.replica, detail };
  });
}

/** Creates a violation whose subject names the view's service, registry and viewer. */
export function viewViolation(
  view: InstanceListRecord,
  law: string,
  detail: string,
): InvariantViolation {
  const subject = `${view.service} in ${view.registry} at ${view.viewer}`;
  return { law, atMs: view.startMs, subject, detail };
}

function omissions(timeline: GuaranteeTimeline, view: InstanceListRecord): InvariantViolation[] {
  const { service, serving, failing, isPartial } = view;
  const due = timeline.due(service, view);
  if (serving.length + failing.length === 0 && !isPartial) {
    const lately = { startMs: view.startMs - PROPAGATION_ALLOWANCE_MS, endMs: view.endMs };
    const ready = timeline.live(service, lately).filter(({ way }) => way === "agent");
    const [one] = [...due, ...ready];
    return one
      ? [viewViolation(view, "service-denied", `empty, although ${describeProcess(one)} lives`)]
      : [];
  }
  return due.flatMap((one) => {
    if (failing.includes(one.port))
      return viewViolation(view, "instance-critical", describeProcess(one));
    if (isPartial || serving.includes(one.port) || timeline.isRebuilding(view)) return [];
    if (timeline.servesAlone(view.viewer, view)) return [];
    return viewViolation(view, "instance-missing", describeProcess(one));
  });
}

function returns(timeline: GuaranteeTimeline, view: InstanceListRecord): InvariantViolation[] {
  const listed = [...view.serving, ...view.failing];
  return timeline.history.processes.flatMap((one) => {
    const { deregistered, port } = one;
    if (deregistered === undefined || !listed.includes(port)) return [];
    if (timeline.knownFrom(deregistered.endMs) > view.startMs) return [];
    return timeline.mayBeLost(deregistered)
      ? []
      : viewViolation(view, "instance-back", describeProcess(one));
  });
}

function needlessRefusal(
  timeline: GuaranteeTimeline,
  view: InstanceListRecord,
): InvariantViolation[] {
  const lately = { startMs: view.startMs - PROPAGATION_ALLOWANCE_MS, endMs: view.endMs };
  return timeline.isCalm(lately) ? [viewViolation(view, "view-refused", view.refusal ?? "")] : [];
}
