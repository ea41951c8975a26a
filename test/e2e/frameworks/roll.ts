/** Rolls one framework's server under load, behind an agent with default settings. */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { waitForLog } from "../clients/program-log.ts";
import { startAgent } from "../harness/agents.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { launchServer } from "../harness/server.ts";
import type { Stage } from "../harness/stage.ts";
import { ContinuousLoad, grpcSender, postSender } from "./load.ts";
import type { Project } from "./projects.ts";
import type { Framework, Server } from "./servers.ts";

const ROLLS = 3;

/** Each roll reloads the old server if it supports that, starts a new one on another port, and stops the old one. */
export async function rollFramework(
  stage: Stage,
  framework: Framework,
  { folder, env }: Project,
): Promise<RunOutcome> {
  const address = `127.0.0.1:${await freePort()}`;
  await waitForLog(launchServer(stage, "server", { address, settleAfter: "0s" }), /gRPC API/);
  const agent = await startAgent(stage, { id: "caller", controlPlane: address });
  const proxyPort = Number(new URL(agent.origin).port);
  const send = framework.isGrpc ? grpcSender(proxyPort, stage) : postSender(proxyPort);
  const deploy = async (generation: number): Promise<Server & { readonly port: number }> => {
    const port = await freePort();
    const variables = { ...env, PORT: `${port}`, WEIR_CONTROL_PLANE: address };
    return { port, ...(await framework.start({ stage, generation, folder, env: variables })) };
  };

  let current = await deploy(0);
  await waitUntil("the first generation serves", send, { intervalMs: 200 });
  let step = "start";
  const load = new ContinuousLoad(send, () => step);
  const shortfalls: string[] = [];
  try {
    await load.reaches("the first server", ({ port }) => port === current.port);
    for (let roll = 1; roll <= ROLLS; roll++) {
      const old = current;
      step = `roll ${roll}, reload`;
      if (old.reload) await replaceWorkers(load, old.reload);
      step = `roll ${roll}, start`;
      current = await deploy(roll);
      await load.reaches("the new server", ({ port }) => port === current.port);
      // Stopping a server that the agent already avoids would prove nothing.
      await load.reaches("the old server", ({ port }) => port === old.port);
      step = `roll ${roll}, stop`;
      await old.stop();
      await assertInstanceCount(stage, address, 1);
      await load.reaches("the remaining server", ({ port }) => port === current.port);
    }
    await load.stop();
    step = "last stop";
    await current.stop();
    await assertInstanceCount(stage, address, 0);
  } catch (error) {
    shortfalls.push(`${step}: ${String(error)}`);
    await load.stop();
  }
  const failed = load.failures.length;
  const requests = load.endedCount;
  const processes = new Set(load.answers.map(({ pid }) => pid)).size;
  stage.note(`${framework.name}: ${requests} requests to ${processes} processes, ${failed} failed`);
  if (failed > 0) shortfalls.push(`${failed} requests failed, the first at ${load.failures[0]}`);
  return buildRunOutcome(framework.name, { requests, failed }, shortfalls);
}

async function replaceWorkers(load: ContinuousLoad, reload: () => Promise<void>): Promise<void> {
  // The responses alone would miss an old worker that has not served yet.
  const existing = new Set(readdirSync("/proc").map(Number));
  await reload();
  await waitUntil("the old workers exit", () =>
    load.answers.every(({ pid }) => !existing.has(pid) || !existsSync(`/proc/${pid}`)),
  );
  await load.reaches("the new workers", ({ pid }) => !existing.has(pid));
}

async function assertInstanceCount(stage: Stage, address: string, count: number): Promise<void> {
  const output = await stage.commandOutput([
    "endpoints",
    "orders",
    "-o",
    "json",
    "--server",
    address,
  ]);
  const { length } = JSON.parse(output).endpoints;
  assert(length === count, `${length} instances are registered instead of ${count}`);
}
