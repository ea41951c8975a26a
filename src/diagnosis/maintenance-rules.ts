import type { MaintenanceTarget } from "../gen/weir/v1/maintenance.ts";
import { formatCountOf } from "../shared/core/counted.ts";
import { formatDuration } from "../shared/core/duration-text.ts";
import { quoteUntrusted } from "../shared/core/text.ts";
import type { MeshFacts } from "./facts.ts";
import { type DiagnosisRule, weirCommand } from "./rule.ts";
import { cliServiceName } from "./service-name.ts";

/** Maintenance that lasts longer than this was probably forgotten. */
const FORGOTTEN_AFTER_MS = 86_400_000;

/** Returns a target as the arguments of `weir maintenance`. */
export function maintenanceTargetText(target: MaintenanceTarget | undefined): string {
  const { machine = "", namespace = "", service = "", instanceId } = target ?? {};
  return machine || `${cliServiceName({ namespace, name: service })} ${instanceId}`;
}

/** Returns the command that returns a draining instance to service. */
export function returnCommand(
  facts: MeshFacts,
  service: { readonly namespace: string; readonly name: string },
  instanceId: string | undefined,
): string {
  const name = `${service.namespace}/${service.name}/${instanceId}`;
  const record = facts.maintenance?.findLast(({ instances }) => instances.includes(name));
  return weirCommand(
    facts,
    record
      ? `maintenance end ${maintenanceTargetText(record.target)}`
      : `undrain ${cliServiceName(service)} ${instanceId}`,
  );
}

export const MAINTENANCE_RULES: readonly DiagnosisRule[] = [
  {
    id: "in-maintenance",
    severity: "info",
    title: "A machine or an instance is in maintenance; a warning after one day",
    why: "Its instances stay drained until an operator ends the maintenance, even if they restart.",
    find: (facts) =>
      facts.maintenance?.map(({ target, startedAt, startedBy, reason, instanceCount }) => {
        const ageMs = Math.max(0, facts.wallMs - Number(startedAt));
        const name = maintenanceTargetText(target);
        const note = reason === "" ? "" : `: ${quoteUntrusted(reason)}`;
        return {
          subject: target?.machine ? `machine ${name}` : name,
          severity: ageMs < FORGOTTEN_AFTER_MS ? "info" : "warning",
          what: `In maintenance for ${formatDuration(ageMs)} with ${formatCountOf(instanceCount, "instance")}, started by ${startedBy}${note}.`,
          fix: `${weirCommand(facts, `maintenance end ${name}`)}    # when the work is done`,
        };
      }),
  },
];
