import { type Command, InvalidArgumentError, Option } from "commander";
import type { Finding } from "../../../api/finding.ts";
import { probeReplicaFailure } from "../../../client/failover.ts";
import { type DiagnosisResults, SEVERITIES, type Severity } from "../../../diagnosis/rule.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { parseDuration } from "../../../shared/core/duration-text.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { CONTROL_PLANE_NAME } from "../../../shared/core/trust.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { DEFAULT_AGENT_ADMIN } from "../ask-agent.ts";
import {
  accessSettingsOf,
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  DEFAULT_SERVER,
  namespaceOf,
  parseHostPort,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT } from "../exit-code.ts";
import { announceAgentsServer } from "../local-agents.ts";
import { printJson } from "../output.ts";
import type { CommandExitStatus } from "../verdict.ts";
import type { CheckFacts } from "./facts.ts";
import { type CheckScope, gatherCheckFacts } from "./gather.ts";
import { gatherKubernetes } from "./gather-kubernetes.ts";
import { checkReportJson, checkReportText } from "./report.ts";
import { verdictsOf } from "./verdicts.ts";

/** Twice the time that a control plane needs to settle. */
const DEFAULT_WAIT_MS = 60_000;

/** How often --wait repeats the checks. Each run makes the replica diagnose the whole mesh. */
const RETRY_MS = 1_000;

const IN_KUBERNETES = { kubernetes: true };

interface CheckOptions extends ConnectionOptions {
  readonly agent?: string;
  /** The discovered agent whose control plane is checked. Not a command-line flag. */
  readonly foundAgent?: string;
  readonly admin?: string;
  readonly natsMonitor?: readonly string[];
  readonly kubernetes?: boolean;
  readonly kubeconfig?: string;
  readonly context?: string;
  /** The --wait duration in milliseconds; `true` if the flag has no value. */
  readonly wait?: number | true;
  readonly failOn: Exclude<Severity, "info">;
}

interface CheckRound {
  readonly facts: CheckFacts;
  readonly verdicts: DiagnosisResults;
  readonly failing: readonly Finding[];
}

export function defineCheck(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .addOption(
      new Option(
        "--agent <host:port>",
        `admin address of the agent to check (default: ${DEFAULT_AGENT_ADMIN}, if an agent is listening there)`,
      ).argParser(parseHostPort),
    )
    .addOption(
      new Option(
        "--admin <host:port>",
        "admin address of the control plane (default: the address that the control plane reports)",
      ).argParser(parseHostPort),
    )
    .addOption(
      new Option(
        "--nats-monitor <host:port,...>",
        "monitoring addresses of the NATS servers (default: port 8222 of the connected NATS server)",
      ).argParser((text: string) => text.split(",").map(parseHostPort)),
    )
    .option(
      "--kubernetes",
      "also check a Kubernetes cluster for missing permissions and for pods without an agent",
    )
    .addOption(
      new Option(
        "--kubeconfig <file>",
        "kubeconfig file of the cluster to check (default: the file that kubectl uses)",
      ).implies(IN_KUBERNETES),
    )
    .addOption(new Option("--context <name>", "kubeconfig context to use").implies(IN_KUBERNETES))
    .addOption(
      new Option(
        "--wait [duration]",
        "repeat the checks until none fails or this time has passed (default: 60s)",
      ).argParser(parseWait),
    )
    .addOption(
      new Option("--fail-on <severity>", "lowest severity of a finding that makes the command fail")
        .choices(SEVERITIES.filter((severity) => severity !== "info"))
        .default("error"),
    )
    .action(async (options: CheckOptions) => {
      const found = await announceAgentsServer(context, options);
      const located = found && { server: [found.server], foundAgent: found.agent };
      verdict.exitCode = await check(context, { ...options, ...located });
    });
}

async function check(context: CliContext, options: CheckOptions): Promise<number> {
  const { clock, terminal } = context;
  const probe = await context.checkProbe();
  const runRound = async (): Promise<CheckRound> => {
    const kubernetes = await kubernetesFacts(context, options);
    const facts = {
      ...(await gatherCheckFacts(context, probe, await questionOf(context, options))),
      kubernetes,
    };
    const verdicts = verdictsOf(facts);
    return { facts, verdicts, failing: verdicts.findings.filter(isFailure(options.failOn)) };
  };
  const deadlineMs = clock.nowMs() + waitMs(options);
  let last = await runRound();
  let said = "";
  while (last.failing.length > 0 && clock.nowMs() + RETRY_MS <= deadlineMs) {
    const waitsFor = last.failing.map(({ id, subject }) => `${subject} [${id}]`).join(", ");
    if (waitsFor !== said) terminal.say(`waiting for ${waitsFor}`);
    said = waitsFor;
    await pause(clock, RETRY_MS);
    last = await runRound();
  }
  const exitCode = exitOf(last, options);
  print(context, options, last, exitCode);
  return exitCode;
}

async function kubernetesFacts(context: CliContext, options: CheckOptions) {
  if (options.kubernetes !== true) return undefined;
  const api = await context.kubernetes(options);
  return gatherKubernetes(api, namespaceOf(context, options) ?? "").finally(() => api.close());
}

/** Returns the first replica address that responds, or the first address if none does. */
async function replicaToCheck(context: CliContext, options: CheckOptions): Promise<string> {
  const addresses = controlPlaneAddresses(context, options);
  for (const address of addresses.length > 1 ? addresses : []) {
    const failure = await withApi(context, { ...options, server: [address] }, probeReplicaFailure);
    if (failure === undefined) return address;
    context.terminal.say(`skipped: ${failure.message}`);
  }
  return addresses[0] ?? DEFAULT_SERVER;
}

async function questionOf(context: CliContext, options: CheckOptions): Promise<CheckScope> {
  const address = await replicaToCheck(context, options);
  const given = accessSettingsOf(context, options);
  let isIdentityUnusable = false;
  // Ignore an identity error here. Connecting throws the same error again, and a check rule then reports it.
  const access = await context.withIdentity([address], given).catch((error: unknown) => {
    if (!(error instanceof MeshError)) throw error;
    isIdentityUnusable = true;
    return given;
  });
  const member = access.member && {
    ca: `${access.identity}/ca.pem`,
    serverName: CONTROL_PLANE_NAME,
  };
  const { ca, cert, token, tokenFile, serverName } = { ...access, ...member };
  const target = {
    address,
    isIdentityUnusable,
    usesTls: ca !== undefined || cert !== undefined,
    hasToken: token !== undefined || tokenFile !== undefined,
    flags: flagsOf(address, options),
    trust: { caFile: ca === "system" ? undefined : ca, serverName },
  };
  return {
    target,
    connect: (replica) => context.connect(replica, access),
    namespace: namespaceOf(context, options) ?? "",
    adminAddress: options.admin,
    natsMonitors: options.natsMonitor ?? [],
    agent: {
      address: options.agent ?? options.foundAgent ?? DEFAULT_AGENT_ADMIN,
      isAsked: options.agent !== undefined,
    },
  };
}

/** Flags for other commands to reach the same control plane. */
function flagsOf(address: string, options: CheckOptions): string {
  const { ca, cert, key, serverName, tokenFile, insecure } = options;
  const server = address === DEFAULT_SERVER ? undefined : address;
  const flags = { server, ca, cert, key, "server-name": serverName, "token-file": tokenFile };
  const words = Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : [` --${name} ${value}`],
  );
  return `${words.join("")}${insecure === true ? " --insecure" : ""}`;
}

function isFailure(failOn: CheckOptions["failOn"]): (finding: Finding) => boolean {
  return ({ severity }) => SEVERITIES.indexOf(severity) <= SEVERITIES.indexOf(failOn);
}

function waitMs({ wait }: CheckOptions): number {
  if (wait === undefined) return 0;
  return wait === true ? DEFAULT_WAIT_MS : wait;
}

function exitOf({ failing }: CheckRound, { wait }: CheckOptions): number {
  if (failing.length === 0) return EXIT.ok;
  return wait === undefined ? EXIT.failed : EXIT.timeout;
}

function print(
  context: CliContext,
  options: CheckOptions,
  round: CheckRound,
  exitCode: number,
): void {
  const { facts, verdicts, failing } = round;
  const { terminal } = context;
  if (options.output === "json") printJson(context, checkReportJson(facts, verdicts, exitCode));
  else terminal.out(checkReportText(facts, verdicts, terminal.hasColours));
  if (exitCode === EXIT.timeout) {
    terminal.say(
      `weir: still ${formatCountOf(failing.length, "failure")} after ${waitMs(options) / 1_000} s`,
    );
  }
}

function parseWait(text: string): number {
  const ms = parseDuration(text);
  if (ms === undefined) throw new InvalidArgumentError("Write a duration with its unit, like 30s.");
  return ms;
}
