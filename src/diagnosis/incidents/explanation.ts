/** Puts the verdict about a service into the sentences that its findings end with. */
import { formatDuration } from "../../shared/core/duration-text.ts";
import { DEFAULT_NAMESPACE } from "../../shared/core/names.ts";
import type { ResourceName } from "../../shared/core/resource.ts";
import type { MeshFacts } from "../facts.ts";
import { abbreviateList } from "../rule.ts";
import type { OwnProblem } from "./causes.ts";
import { changesBefore, onsetOf, type PrecedingChanges } from "./changes.ts";
import type { Culprits } from "./culprits.ts";
import type { InstanceEvidence } from "./evidence.ts";

/** Returns where a service's problem starts and what came just before it, with a leading space; `""` if unknown. */
export function explainProblem({ causes }: MeshFacts, subject: string): string {
  const verdict = causes?.services.get(subject);
  if (verdict === undefined) return "";
  const { own, cause, isUnsure } = verdict;
  if (own !== undefined) return culpritsText(own.culprits) + circumstancesText(own);
  const article = /^(network|machine) /.test(cause.subject) ? "the " : "";
  const named = `${cause.isRefusal ? "that the mesh refuses calls to " : article}${cause.subject}`;
  return isUnsure
    ? ` The cause may be ${named}, but several services share the agent that made the failing calls.`
    : ` The likely cause is ${named}.`;
}

/** Like `explainProblem`, for a problem that only a resource can cause. @param onsetMs how long ago it began, if known */
export function explainByResource({ causes }: MeshFacts, name: string, onsetMs?: number): string {
  const service = causes?.services.get(name)?.service;
  if (service === undefined) return "";
  // Without failed requests, the problem began with the latest change of a resource or an instance.
  const changedAgoMs = Math.min(
    service.changes[0]?.agoMs ?? 0,
    service.lastChangeAgoMs ?? Infinity,
  );
  return changesText(changesBefore(service, [], onsetMs ?? (onsetOf(service) || changedAgoMs)));
}

/** Tells of the crash that took a service's last instance, with a leading space; `""` if there was none. */
export function explainCrash({ causes }: MeshFacts, subject: string): string {
  const crash = causes?.services.get(subject)?.service.crash;
  if (crash === undefined) return "";
  return ` The instance ${crash.instance} crashed ${roughDuration(crash.agoMs)} ago${crash.reason && `: ${crash.reason}`}.`;
}

export function circumstancesText(problem: OwnProblem): string {
  const { onlyCaller, culprits } = problem;
  const isWaiting = culprits?.symptom === "delayed" || culprits?.instances.some(gotNoResponse);
  const doubt =
    onlyCaller !== undefined && isWaiting && (culprits?.isNarrow || culprits?.isAlone)
      ? ` All of these calls come from the machine ${onlyCaller}, so the network between the two machines may be at fault instead.`
      : "";
  return changesText(problem) + doubt;
}

/** Names instances as in `the instance a on 10.0.0.1` or `version v2 (the instances a on 10.0.0.1, b on 10.0.0.2)`. */
export function culpritNames({ instances, version }: Culprits): string {
  const names = instances.map(({ id, machine }) => (machine === "" ? id : `${id} on ${machine}`));
  const list = `the ${instances.length === 1 ? "instance" : "instances"} ${abbreviateList(names)}`;
  return version === undefined ? list : `version ${version} (${list})`;
}

export function roughDuration(ms: number): string {
  const unitMs = ms < 120_000 ? 1_000 : 60_000;
  return formatDuration(Math.max(1, Math.round(ms / unitMs)) * unitMs);
}

function gotNoResponse({ cause, ejection }: InstanceEvidence): boolean {
  return (
    ["timeout", "abandoned", "no connection"].includes(cause) ||
    (cause === "" && ejection !== undefined)
  );
}

function culpritsText(culprits: Culprits | undefined): string {
  if (culprits === undefined) return "";
  if (culprits.doOthersWork)
    return ` The problem is limited to ${culpritNames(culprits)}, and the other instances work.`;
  if (culprits.isNarrow) return ` The problem is worst at ${culpritNames(culprits)}.`;
  const isSilent =
    culprits.isAlone &&
    culprits.instances.every((one) => one.state === "serving" && gotNoResponse(one));
  return isSilent && culprits.symptom === "failed"
    ? ` Callers get no response from ${culpritNames(culprits)}.`
    : "";
}

/** Matches what `changesText` says about a resource. An alarm is saved and passed between replicas as text. */
const RESOURCE_CHANGE =
  / The (\w+) (?:(\S+)\/)?(\S+) was (?:changed|deleted) \S+ before the problem began\./g;

/** Removes from the text of a finding or an alarm the changes of resources that its reader may not read. */
export function withReadableChanges(
  text: string,
  mayRead: (resource: ResourceName) => boolean,
): string {
  return text.replace(RESOURCE_CHANGE, (sentence, kind, namespace, name) =>
    mayRead({ kind, namespace: namespace ?? DEFAULT_NAMESPACE, name }) ? sentence : "",
  );
}

function changesText({ resource, deploy }: PrecedingChanges): string {
  const before = (leadMs: number): string => `${roughDuration(leadMs)} before the problem began.`;
  const sentences: string[] = [];
  if (resource !== undefined) {
    const { kind, name, isDeleted, leadMs } = resource;
    sentences.push(
      ` The ${kind} ${name} was ${isDeleted ? "deleted" : "changed"} ${before(leadMs)}`,
    );
  }
  if (deploy !== undefined) {
    const [version, ...more] = new Set(deploy.instances.map((one) => one.version));
    const deployed =
      version && more.length === 0
        ? `version ${version}`
        : abbreviateList(deploy.instances.map(({ id }) => id));
    sentences.push(` A deploy of ${deployed} started ${before(deploy.leadMs)}`);
  }
  return sentences.join("");
}
