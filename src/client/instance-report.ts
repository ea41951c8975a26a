import { joinHostPort } from "../shared/core/host-port.ts";
import type { InstanceReport, ProtocolMismatch } from "../shared/core/status-report.ts";
import type { ProbeTarget } from "../shared/probe/prober.ts";
import type { LastCheck } from "./health-monitor.ts";
import type { RegistrationStatus, RegistrationView } from "./local-registration.ts";

const LISTED_STATUSES: readonly RegistrationStatus[] = ["away", "sent", "registered"];

/** @returns `undefined` if the control plane does not list the instance, or if there is nothing to report */
export function buildInstanceReport(
  { key, registrationId, status, health, detail }: RegistrationView,
  check: LastCheck | undefined,
  protocolMismatch: ProtocolMismatch | undefined,
): InstanceReport | undefined {
  const isPassing = health === "healthy";
  if (!LISTED_STATUSES.includes(status) || (isPassing && check === undefined)) return undefined;
  // An application can override the result of its health check through the library.
  const isOverridden = check === undefined || check.health !== health;
  return {
    ...identifyInstance({ key, registrationId }),
    healthCheck: isOverridden
      ? { target: "", isPassing, result: detail }
      : { target: describeTarget(check.target), isPassing, result: check.detail ?? detail },
    protocolMismatch,
  };
}

export type RegisteredInstance = Pick<RegistrationView, "key" | "registrationId">;

export function identifyInstance({ key, registrationId }: RegisteredInstance): InstanceReport {
  const separator = key.lastIndexOf("/");
  return { service: key.slice(0, separator), instanceId: key.slice(separator + 1), registrationId };
}

/** Omits the probe's headers and body, because they may hold credentials. */
function describeTarget(target: ProbeTarget): string {
  const address = joinHostPort(target.host, target.port);
  if (target.kind === "http") return `${target.tls ? "https" : "http"}://${address}${target.path}`;
  const url = target.kind === "grpc" ? `grpc://${address}/${target.service}` : `tcp://${address}`;
  return target.followsPod ? `the pod's readiness and ${url}` : url;
}
