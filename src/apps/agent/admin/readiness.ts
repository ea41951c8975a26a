import type { ConnectionState } from "../../../client/connection-loop.ts";
import type { RegistrationView } from "../../../client/local-registration.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import {
  type ReadinessCheck,
  readinessCheck,
  readinessFromProblem,
} from "../../../shared/core/readiness-check.ts";

interface ReadinessInput {
  readonly services: () => Iterable<ServiceEntry>;
  readonly instances: () => readonly RegistrationView[];
  readonly watch: () => ConnectionState;
}

/** Returns the checks for `/ready?verbose`: why the agent is not ready, and which parts are degraded. */
export function readinessChecks(
  input: ReadinessInput,
  missing: readonly string[],
): ReadinessCheck[] {
  const { isConnected, problem } = input.watch();
  const isLost = !isConnected && (problem || "it has not answered yet");
  const saved = [...input.services()].filter(({ origin }) => origin === "saved");
  const absent = input.instances().filter(({ status }) => status !== "registered");
  return [
    readinessCheck("endpoints", missing.length === 0 ? "ok" : "failing", missing.join("; ")),
    readinessFromProblem("control-plane", isLost || ""),
    readinessFromProblem(
      "last-known-good",
      saved.map(({ key }) => `${key} is served from disk`).join("; "),
    ),
    readinessFromProblem(
      "instances",
      absent.map(({ key, status }) => `${key} is ${status}`).join("; "),
    ),
  ];
}

/** Without endpoints, a refused agent can serve no request. An application still starts, because it may not need one. */
export function whyShutOut({
  watch,
  services,
}: Pick<ReadinessInput, "watch" | "services">): string[] {
  const { isRefused, problem } = watch();
  const isBlind = isRefused && [...services()].every(({ origin }) => origin === "waiting");
  return isBlind
    ? [`the control plane refuses this agent, which has no saved endpoints: ${problem}`]
    : [];
}

/** Returns why these instances cannot serve yet. Until they can, a deployment must keep the old instances running. */
export function whyNotServing(instances: readonly RegistrationView[]): string[] {
  return instances.flatMap(({ key, status, health, isAnnounced }) => {
    if (status !== "registered") return `${key} is ${status}`;
    if (health !== "healthy") return `${key} is ${health}`;
    return isAnnounced ? [] : `${key} has not reached the other replicas yet`;
  });
}
