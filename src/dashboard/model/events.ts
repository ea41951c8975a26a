import { formatSeconds } from "./format-stats.ts";
import type { MeshEvent } from "./mesh.ts";
import type { DisplaySeverity } from "./trouble.ts";

interface EventText {
  readonly urgency: DisplaySeverity;
  readonly word: string;
  readonly cause: string;
}

const TEXTS: Readonly<Record<string, EventText>> = {
  healthy: { urgency: "fine", word: "Healthy", cause: "the health check passes again" },
  unhealthy: { urgency: "error", word: "Unhealthy", cause: "the health check failed" },
  crashed: { urgency: "error", word: "Crashed", cause: "" },
  "replica-restarted": { urgency: "notice", word: "Replica restarted", cause: "" },
  "replica-stopped": { urgency: "notice", word: "Replica stopped", cause: "" },
  "replica-lost": { urgency: "error", word: "Replica lost", cause: "" },
  draining: {
    urgency: "notice",
    word: "Draining",
    cause: "the instance is shutting down, or an operator drained it",
  },
  undrained: { urgency: "fine", word: "Undrained", cause: "the drain was cancelled" },
  deregistered: { urgency: "notice", word: "Deregistered", cause: "the instance deregistered" },
  superseded: {
    urgency: "notice",
    word: "Replaced",
    cause: "a newer process registered with the same instance id",
  },
  evicted: { urgency: "warning", word: "Evicted", cause: "an operator removed the instance" },
  thawed: { urgency: "fine", word: "Expiry resumed", cause: "lease expiry has resumed" },
};

export function describeEvent({ kind, address, leaseMs, reason }: MeshEvent): EventText {
  if (kind === "joined") {
    return { urgency: "fine", word: "Registered", cause: `the instance registered at ${address}` };
  }
  if (kind === "expired") {
    const cause = `the lease was not renewed within ${formatSeconds(leaseMs)}, or the instance's port is closed`;
    return { urgency: "error", word: "Expired", cause };
  }
  if (kind === "silent") {
    const cause = `no heartbeat for ${formatSeconds(leaseMs)}, but the instance stays listed because lease expiry is frozen`;
    return { urgency: "warning", word: "Suspect", cause };
  }
  if (kind === "frozen") return { urgency: "warning", word: "Expiry frozen", cause: reason };
  if (kind === "to-backup") return { urgency: "warning", word: "Moved to backup", cause: reason };
  if (kind === "from-backup") return { urgency: "fine", word: "Moved back", cause: reason };
  if (kind === "applied") return { urgency: "notice", word: "Applied", cause: reason };
  if (kind === "deleted") return { urgency: "notice", word: "Deleted", cause: reason };
  // A newer server may send event kinds that this page does not know.
  const text = TEXTS[kind] ?? { urgency: "notice", word: kind, cause: "" };
  return { ...text, cause: [text.cause, reason].filter((part) => part !== "").join(": ") };
}

/** Whether an event is an error or a warning, as opposed to a routine part of a deployment. */
export function isProblemEvent(event: MeshEvent): boolean {
  return ["error", "warning"].includes(describeEvent(event).urgency);
}

/** @param of `service` as `NAMESPACE/NAME`, and an instance id. Each must match exactly, unless it is omitted. */
export function isEventOf(
  { namespace, service, instance }: Pick<MeshEvent, "namespace" | "service" | "instance">,
  of: { readonly service?: string; readonly instance?: string },
): boolean {
  return (
    (!of.service || of.service === `${namespace}/${service}`) &&
    (!of.instance || of.instance === instance)
  );
}
