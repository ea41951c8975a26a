import type { Command, Option } from "commander";
import { describe, expect, test } from "vitest";
import { CONNECTION_HELP_GROUP } from "../../../src/apps/cli/connection.ts";
import { EXIT } from "../../../src/apps/cli/exit-code.ts";
import { EXAMPLES } from "../../../src/apps/cli/help/examples.ts";
import { commandPath } from "../../../src/apps/cli/help/help.ts";
import { COMMAND_RULES } from "../../../src/apps/cli/unused-flags/command-rules.ts";
import { anInstanceListing } from "../../support/check/facts.ts";
import { type CommandEffects, effectsOf } from "../../support/cli/command-effects.ts";
import { commandTree, fullCommandParser } from "../../support/cli/command-tree.ts";
import { variablesOf, wordsOf } from "../../support/cli/example-words.ts";
import { FakeCheckProbe } from "../../support/cli/fake-check-probe.ts";
import { FakeComposeHost } from "../../support/cli/fake-compose-host.ts";
import { FakeControlPlaneApi } from "../../support/cli/fake-control-plane-api.ts";

/** The programs with --config pass all flags to a settings schema, which has its own validation. */
const COMMANDS: ReadonlyMap<string, Command> = new Map(
  commandTree(await fullCommandParser())
    .filter(
      ({ commands, options, parent }) =>
        commands.length === 0 &&
        (parent?.name() === "compose" || options.every(({ long }) => long !== "--config")),
    )
    .map((command) => [commandPath(command).slice("weir ".length), command]),
);

/** A flag gets the first of these values that its parser accepts. */
const SAMPLES = ["other", "7", "7s", "127.0.0.1:7", "a=b", "/a", "https://me@127.0.0.1:7"];

/** Values for the flags that are validated after parsing. */
const SAMPLE_OF: Readonly<Record<string, string>> = {
  "--agent-resources": "limits: { cpu: 7 }",
  "--agent-volume": "none",
  "--pin": "none",
  "--subnet": "10.7.0.0/16",
};

const GATEWAY = "{ gateway: edge, listen: '127.0.0.1:7', routes: [{ service: orders }] }";
const POD = "{ kind: Pod, metadata: { name: a }, spec: { containers: [{ name: a }] } }";

/** The responses and fields for which a stand-in is not enough. */
function responsesFor(path: string, words: readonly string[]): Map<string, unknown> {
  const composeHost = new FakeComposeHost();
  const documents: Record<string, string> = {
    inject: POD,
    "compose override": JSON.stringify(composeHost.project),
  };
  const text = documents[path] ?? "{ kind: Policy, name: orders, spec: {} }";
  const page = {
    ...{ atMs: 0, latencyBoundsMs: [], services: [], sequence: 0, leftOut: 0, requests: [] },
    ...{ service: "", policy: "", hashOn: null, session: null, picks: 0, endpoints: [] },
    list: { source: "disk", replicaId: "", ageMs: 0, problem: "" },
  };
  return new Map<string, unknown>(
    Object.entries({
      ...(path === "check" && { "connect()": new FakeControlPlaneApi() }),
      "checkProbe()": new FakeCheckProbe(),
      "composeHost()": composeHost,
      "readDocuments()": [{ path: "file", text }],
      "readText()": Promise.resolve(
        path === "xds listeners" ? GATEWAY : "{ service: orders, balancing: random }",
      ),
      "agentPage()": {
        status: 200,
        get body() {
          return JSON.stringify({ ...page, atMs: page.atMs++ });
        },
      },
      "hasIdentity()": false,
      "joinedWith()": undefined,
      "isInitialised()": false,
      "readPolicies()": [{ key: "Policy/default/orders" }],
      ...(path === "endpoints" && { instances: Array(3).fill(anInstanceListing()) }),
      // Otherwise the service would be an ExternalService.
      ...(["endpoints", "explain"].includes(path) && { "getResource()": Promise.resolve({}) }),
      changes: [{ resource: { spec: "{}" }, formerSpec: "" }],
      agentIds: ["other"],
      // A rollout that an agent never confirms makes the deadline matter.
      waitsFor: ["other"],
      ...(path.startsWith("rollout") &&
        words.includes("--to") && { to: words[words.indexOf("--to") + 1] }),
      startedAtMs: 0,
      isStalled: false,
      ...(path === "stat" && { requests: undefined, connections: undefined }),
      mode: "permissive",
      ended: undefined,
    }),
  );
}

/** The flags that make a difference only with data that the stand-ins do not supply. */
const NEED_DATA: readonly string[] = [
  "agents --all-replicas",
  "call --output",
  "check --fail-on",
  "check --nats-monitor",
  "check --wait",
  "inject --cluster-domain",
  "register --drain-deadline",
  "register --output",
  "register --reclaim",
  "security --force",
  "tap --output",
  "top --namespace",
  "watch --label",
  "watch --namespace",
  "watch --output",
];

/** Pairs of a word and a flag that is not ignored after that word, but has nothing left to decide. */
const REDUNDANT: readonly (readonly [string, string])[] = [
  ["--deadline", "--wait"],
  ["--context", "--kubernetes"],
  ["--kubeconfig", "--kubernetes"],
  ["--json", "--output"],
  ["json", "--json"],
  ["json", "--once"],
  ["bootstrap", "--output"],
  ["shop/*", "--namespace"],
];

/** The flags that a command passes on to code that may not use them. `commands.test.ts` covers their warnings. */
const PASSED_ON =
  /^--(identity|cert|key|server-name|insecure|client-cache|to-server-name|from-.*)$/;

function wordsFor(option: Option): string[] {
  const { long = "", argChoices, defaultValue, required } = option;
  if (!required) return [long];
  const isUsable = (value: string): boolean => {
    try {
      return (option.parseArg?.(value, undefined) ?? value) !== defaultValue;
    } catch {
      return false;
    }
  };
  const value = SAMPLE_OF[long] ?? (argChoices ?? SAMPLES).find(isUsable);
  if (value === undefined) throw new Error(`add a value for ${long} to SAMPLES`);
  return [long, value];
}

/** Lists the flags that a command line lacks. Aliases have no description, and are left out. */
function flagsToAdd({ options }: Command, words: readonly string[]): Option[] {
  return options.filter(
    ({ long, short, description }) =>
      description !== "" &&
      !REDUNDANT.some(([word, flag]) => flag === long && words.includes(word)) &&
      !words.some((word) => word === long || word === short),
  );
}

function examplesOf(path: string): string[][] {
  // The commands that read a token from a variable also take it as their last argument.
  return (EXAMPLES[`weir ${path}`] ?? []).map(([, line]) =>
    wordsOf(line)
      .slice(1)
      .concat(variablesOf(line)["WEIR_JOIN"] ?? []),
  );
}

function problemOf(
  path: string,
  flag: string,
  before: CommandEffects,
  after: CommandEffects,
): string {
  const hasEffect = after.trace !== before.trace;
  if (after.warned.includes(flag))
    return hasEffect && !PASSED_ON.test(flag) ? "has an effect despite its warning" : "";
  return hasEffect || NEED_DATA.includes(`${path} ${flag}`) ? "" : "is ignored without a warning";
}

/** Whether the flags conflict, or make the command wait in vain. No other flag can then make a difference. */
function isRejected({ exitCode, error }: CommandEffects): boolean {
  return exitCode === EXIT.usage || exitCode === EXIT.config || error.endsWith("(TIMEOUT)");
}

/** Adds each flag to a command line, and reports the flags that do not either change what happens or cause a warning. */
async function problemsOf(
  path: string,
  command: Command,
  words: readonly string[],
): Promise<string[]> {
  const run = (...more: string[]) =>
    effectsOf([...words, ...more], responsesFor(path, [...words, ...more]));
  const before = await run();
  if (isRejected(before)) return [];
  if (before.error !== "")
    return [`${words.join(" ")} needs more in responsesFor: ${before.error}`];
  expect((await run()).trace, "the comparison needs a deterministic command").toBe(before.trace);
  const problems: string[] = [];
  for (const option of flagsToAdd(command, words)) {
    const problem = problemOf(path, option.long ?? "", before, await run(...wordsFor(option)));
    if (problem !== "") problems.push(`${words.join(" ")}: ${option.long} ${problem}`);
  }
  return problems;
}

describe.each([...COMMANDS])("weir %s", (path, command) => {
  test("each flag that is added to an example has either an effect or a warning", async () => {
    for (const words of examplesOf(path)) {
      const { warned, error } = await effectsOf(words, responsesFor(path, words));
      expect.soft({ warned, error }).toEqual({ warned: [], error: "" });
      expect.soft(await problemsOf(path, command, words)).toEqual([]);
    }
  });

  test("each flag has either an effect or a warning in the modes that other flags select", async () => {
    const [words = []] = examplesOf(path);
    for (const mode of flagsToAdd(command, words))
      if (mode.helpGroupHeading !== CONNECTION_HELP_GROUP)
        expect.soft(await problemsOf(path, command, [...words, ...wordsFor(mode)])).toEqual([]);
  });
});

test("every rule names flags that its command has", () => {
  for (const [path, rules] of Object.entries(COMMAND_RULES))
    expect(
      COMMANDS.get(path)?.options.map(({ long }) => long),
      path,
    ).toEqual(expect.arrayContaining(rules.flatMap(({ flags }) => flags)));
});
