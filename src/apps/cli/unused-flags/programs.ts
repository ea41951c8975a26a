import type { SettingSource } from "../../../shared/config/parse-settings.ts";
import type { AgentConfig } from "../../agent/config.ts";
import type { CliContext } from "../context.ts";
import { type UnusedFlagRule, unusedFlagWarnings } from "./rule.ts";

export type FixedAgent = AgentConfig & { readonly hasCommand: boolean };

interface ProgramFacts {
  /** Whether any of these settings has a value or is turned on, by a flag, a variable or the file. */
  readonly has: (...names: readonly string[]) => boolean;
  readonly env: CliContext["env"];
  /** Set for a standalone agent without a settings file. With a file, a reload may add what a flag needs. */
  readonly fixedAgent: FixedAgent | undefined;
}

/** The flags of a gateway that only its HTTP listeners use. */
const PROXY_FLAGS: readonly string[] = [
  "--idle-timeout",
  "--trust-forwarded-for",
  "--timeouts-request",
  "--timeouts-idle",
  "--retries-attempts",
  "--retries-budget-percent",
  "--retries-min-per-second",
  "--policy",
  "--hash-on",
  "--session-key-file",
  "--pool-max-connections-per-endpoint",
  "--pool-max-endpoints",
  "--close-connections-on",
  "--unix-sockets",
  "--access-log",
  "--operations",
  "--traces",
  "--trace-rate",
];

/** A reload cannot change this, because it cannot give a gateway its first Route. */
function onlyRelays({ has }: ProgramFacts): boolean {
  return has("relay") && !has("route", "listeners");
}

/** The combinations that a program accepts. Its own validation rejects the other settings that need a second one. */
const RULES: readonly UnusedFlagRule<ProgramFacts>[] = [
  {
    flags: [
      "--control-plane-tls-ca",
      "--control-plane-tls-cert",
      "--control-plane-tls-key",
      "--control-plane-tls-server-name",
      "--control-plane-token-file",
    ],
    when: ({ has }) => has("join", "joinTokenFile"),
    why: "after joining a cluster, because the identity secures the connection",
  },
  {
    flags: ["--control-plane-tls-server-name"],
    when: ({ has }) => !has("controlPlaneTls.ca", "controlPlaneTls.cert"),
    why: "without --control-plane-tls-ca or --control-plane-tls-cert",
  },
  {
    flags: ["--trace-rate"],
    when: ({ has, env }) =>
      !has("traces") &&
      !env["OTEL_EXPORTER_OTLP_ENDPOINT"] &&
      !env["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"],
    why: "without --traces",
  },
  {
    flags: ["--route-hosts"],
    when: ({ has }) => has("tls.cert"),
    why: "with --tls-cert, because routes then apply to every host name",
  },
  {
    flags: ["--redirect"],
    when: ({ has }) => has("redirect") && !has("http"),
    why: "without --http",
  },
  {
    flags: ["--datacenter"],
    when: ({ has }) => !has("consul", "dns"),
    why: "without --consul or --dns",
  },
  {
    flags: ["--image", "--pod-control-plane"],
    when: ({ has }) => !has("webhook", "gatewayApi"),
    why: "without --webhook or --gateway-api",
  },
  {
    flags: PROXY_FLAGS,
    when: onlyRelays,
    why: "on a gateway that only relays, because the relay forwards connections without reading or balancing requests",
  },
  {
    flags: ["--subscribe", "--locality-region", "--locality-zone", "--locality-sub-zone"],
    when: onlyRelays,
    why: "on relayed connections, because the relay watches all services and the caller chooses the instance",
  },
  {
    flags: ["--restart-signal"],
    // With a command, the flag also changes the signal that the command receives.
    when: ({ fixedAgent }) =>
      fixedAgent?.hasCommand === false &&
      (fixedAgent.instances.length === 0 || fixedAgent.restartHold === 0),
    why: "on an agent that registers no instance or has --restart-hold 0s",
  },
  {
    flags: ["--drain-deadline", "--restart-hold"],
    when: ({ fixedAgent }) => fixedAgent?.instances.length === 0,
    why: "on an agent that registers no instance",
  },
  {
    flags: ["--keep-tcp-ports-open"],
    when: ({ fixedAgent, has }) => fixedAgent !== undefined && !has("upstream", "tcp"),
    why: "without --upstream or the setting `tcp`",
  },
  {
    flags: ["--route-hosts"],
    when: ({ fixedAgent, has }) => fixedAgent !== undefined && !has("routes", "upstream"),
    why: "without --upstream or the setting `routes`",
  },
];

/** Returns warnings about the flags of a server, agent, gateway or controller that its effective settings leave unused. */
export function programFlagWarnings(
  sources: readonly SettingSource[],
  env: CliContext["env"],
  fixedAgent?: FixedAgent,
): string[] {
  const given = sources.map(({ source }) => source);
  const has: ProgramFacts["has"] = (...names) =>
    sources.some(
      ({ name, value }) =>
        names.includes(name) && (Array.isArray(value) ? value.length > 0 : Boolean(value)),
    );
  return unusedFlagWarnings(RULES, given, { has, env, fixedAgent });
}
