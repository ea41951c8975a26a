import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { applyPolicy } from "../harness/apply-policy.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { drainAndKill } from "../harness/drain-and-kill.ts";
import type { GrpcCaller, GrpcReport } from "../harness/grpc-caller.ts";
import { type GrpcInstance, startGrpcInstance } from "../harness/grpc-instances.ts";
import { type GrpcPrograms, installPythonPrograms } from "../harness/grpc-programs.ts";
import { Registrar } from "../harness/registrar.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startXdsClients } from "../harness/xds-clients.ts";
import { runXdsExamples } from "./xds-examples.ts";

const SERVICE = "echo";

/** A change reaches a client within milliseconds, or within seconds if the client has to reconnect. */
const CHANGE_TIMEOUT_MS = 20_000;

const CALLS_PER_POLL = 20;
const VERIFICATION_CALLS = 400;

/** The allowed deviation of a traffic share from its weight. gRPC clients choose localities at random. */
const MAX_DEVIATION = 0.1;

interface Setting {
  readonly stage: Stage;
  readonly plane: ControlPlane;
  readonly registrar: Registrar;
  readonly python: GrpcPrograms;
  readonly clients: readonly GrpcCaller[];
  readonly shortfalls: string[];
  situations: number;
}

/** The expected share of calls for each instance, from 0 to 1. */
type Shares = Readonly<Record<string, number>>;

/**
 * Unmodified xDS clients follow a service through its lifecycle: it starts, scales up, changes weights, fails over,
 * drains, disappears and returns, and its control plane crashes.
 */
export function runXdsScenario(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: "1s" });
    await waitUntilSettled(plane);
    const registrar = new Registrar(stage, plane, SERVICE, Protocol.PROTOCOL_GRPC);
    const python = await installPythonPrograms();
    const clients = await startXdsClients(stage, plane, SERVICE, scale.xds.clients);
    const setting: Setting = {
      stage,
      plane,
      registrar,
      python,
      clients,
      shortfalls: [],
      situations: 0,
    };
    await growsAndFailsOver(setting);
    await vanishesAndReturns(setting);
    await ejectsAnOutlier(setting);
    await losesItsControlPlane(setting);
    await hashes(setting);
    const { situations, shortfalls } = setting;
    shortfalls.push(...(await runXdsExamples(stage, plane, scale.xds.clients)));
    const figures = { clients: clients.length, situations, failed: shortfalls.length };
    return buildRunOutcome("xds", figures, shortfalls);
  });
}

async function growsAndFailsOver(setting: Setting): Promise<void> {
  const { stage, plane, registrar } = setting;
  await expectNoInstance(setting, "before the first instance");
  const a = await start(setting, "a");
  await expectShares(setting, "with one instance", { a: 1 });
  const b = await start(setting, "b");
  await expectShares(setting, "with two instances", { a: 0.5, b: 0.5 });
  await registrar.register({ ...b, weight: 300 });
  await expectShares(setting, "with weights 1:3", { a: 0.25, b: 0.75 });
  await apply(setting, "random");
  await expectShares(setting, "with another policy", { a: 0.25, b: 0.75 });
  await start(setting, "backup", { priority: 1 });
  await expectShares(setting, "with a backup", { a: 0.25, b: 0.75 });
  const { waitedMs } = await drainAndKill(stage, plane, SERVICE, a);
  stage.note(`drained within ${(waitedMs / 1_000).toFixed(1)} s`);
  await expectShares(setting, "after a drain", { b: 1 });
  await registrar.deregister(a);
  await registrar.deregister(b);
  await expectShares(setting, "when only the backup is left", { backup: 1 });
}

async function vanishesAndReturns(setting: Setting): Promise<void> {
  const { registrar } = setting;
  await registrar.deregister({ name: "backup", port: 0, pid: 0 });
  await expectNoInstance(setting, "after the last instance left");
  await start(setting, "c");
  await expectShares(setting, "when an instance is back", { c: 1 });
}

/** Uses the control plane as the broken instance: it accepts connections, but implements none of the methods. */
async function ejectsAnOutlier(setting: Setting): Promise<void> {
  const { registrar, plane } = setting;
  const broken = { name: "broken", port: Number(plane.address.split(":").at(-1)), pid: 0 };
  const when = "when one of two instances fails every call";
  await registrar.register(broken);
  await expectAll(setting, when, async (client) => {
    await until(client, when, ({ failures }) => failures.length > 0);
    // Java clients receive no outlier detection configuration.
    if (client.name === "java-client") return undefined;
    await until(client, when, ({ failures }) => failures.length === 0);
    return undefined;
  });
  await registrar.deregister(broken);
  await expectShares(setting, "after the outlier left", { c: 1 });
}

/** Checks that each client sends calls without the hash header to one instance, and ignores unsupported parameters. */
async function hashes(setting: Setting): Promise<void> {
  await apply(setting, "source_hash?hashOn=header:x-user&session=cookie:home");
  const when = "with source_hash";
  await expectAll(setting, when, async (client) => {
    await until(
      client,
      when,
      ({ answered, failures }) => failures.length === 0 && Object.keys(answered).length === 1,
    );
    return undefined;
  });
}

async function losesItsControlPlane(setting: Setting): Promise<void> {
  const { plane } = setting;
  const program = plane.program();
  program.signal("SIGKILL");
  await program.exited;
  await expectShares(setting, "without a control plane", { c: 1 });
  await plane.restart();
  await start(setting, "d");
  await expectShares(setting, "after the control plane is back", { c: 0.5, d: 0.5 });
}

function start(
  { stage, registrar, python }: Setting,
  name: string,
  more: Parameters<typeof startGrpcInstance>[4] = {},
): Promise<GrpcInstance> {
  return startGrpcInstance(stage, registrar, python, name, more);
}

function apply({ stage, plane }: Setting, balancing: string): Promise<void> {
  return applyPolicy(stage, plane, SERVICE, balancing);
}

/** Expects every client's calls to fail immediately with "unavailable". */
function expectNoInstance(setting: Setting, when: string): Promise<void> {
  const isRefused = ({ failures }: GrpcReport): boolean =>
    failures.length === CALLS_PER_POLL && failures.every((line) => /unavailable/i.test(line));
  return expectAll(setting, when, async (client) => {
    await until(client, when, isRefused);
    return undefined;
  });
}

/** Expects every client to call only these instances, in the given shares, without failures. */
function expectShares(setting: Setting, when: string, shares: Shares): Promise<void> {
  const isRight = ({ answered, failures }: GrpcReport): boolean =>
    failures.length === 0 &&
    Object.keys(answered).sort().join() === Object.keys(shares).sort().join();
  return expectAll(setting, when, async (client) => {
    await until(client, when, isRight);
    const report = await client.equal(VERIFICATION_CALLS);
    const isEqual = Object.entries(shares).every(
      ([name, share]) =>
        Math.abs((report.answered[name] ?? 0) / VERIFICATION_CALLS - share) < MAX_DEVIATION,
    );
    return isRight(report) && isEqual ? undefined : inWords(report);
  });
}

async function until(
  client: GrpcCaller,
  when: string,
  isRight: (report: GrpcReport) => boolean,
): Promise<void> {
  let last: GrpcReport | undefined;
  await waitUntil(
    `${client.name} ${when}`,
    async () => {
      last = await client.equal(CALLS_PER_POLL);
      return isRight(last);
    },
    { timeoutMs: CHANGE_TIMEOUT_MS },
  ).catch((error: unknown) => {
    throw new Error(`${error}: ${last && inWords(last)}`);
  });
}

/** @param check resolves to a description of the problem, if any; a rejection also counts as a problem */
async function expectAll(
  setting: Setting,
  when: string,
  check: (client: GrpcCaller) => Promise<string | undefined>,
): Promise<void> {
  setting.situations++;
  const found = await Promise.all(
    setting.clients.map(async (client) => {
      const problem = await check(client).catch(String);
      return problem === undefined ? [] : [`${client.name} ${when}: ${problem}`];
    }),
  );
  const problems = found.flat();
  setting.shortfalls.push(...problems);
  setting.stage.note(problems.length === 0 ? `${when}: as it should be` : problems.join("\n"));
}

function inWords({ answered, failures }: GrpcReport): string {
  return `${JSON.stringify(answered)}, ${failures.length} failed: ${failures[0] ?? ""}`;
}
