/** Replicas and agents that can be replaced by another release, as docs/tasks/upgrading.md describes it. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddress } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { RunScale } from "../harness/scale.ts";
import { launchServer } from "../harness/server.ts";
import type { Program, Stage } from "../harness/stage.ts";
import type { Release } from "./upgrade-release.ts";

/** Covers the longest restored lease, after which a restarted replica settles, plus a margin for a busy machine. */
const START_LIMIT_MS = 90_000;

/** Each check of a starting process opens a connection, and a restarted replica takes a whole lease to settle. */
const START_POLL_MS = 200;

/** After a replica's restart, a drain may wait 40 s for its Consul clients. */
const ANSWER_LIMIT_MS = 60_000;

/** @throws Error for any status but 2xx */
export async function requestJsonOrThrow<Answer>(
  at: string,
  path: string,
  method = "GET",
  body?: object,
  bearer?: string,
): Promise<Answer> {
  const response = await fetch(`http://${at}${path}`, {
    method,
    // Use a new connection, because a pooled connection may lead to the process that was just replaced.
    headers: {
      "content-type": "application/json",
      connection: "close",
      ...(bearer && { authorization: `Bearer ${bearer}` }),
    },
    signal: AbortSignal.timeout(ANSWER_LIMIT_MS),
    ...(body && { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path} at ${at}: ${response.status} ${text}`);
  return /^[[{]/.test(text) ? JSON.parse(text) : (text as Answer);
}

async function stop(program: Program | undefined): Promise<void> {
  program?.signal("SIGTERM");
  const exit = (await program?.exited) ?? 0;
  if (exit !== 0) throw new Error(`${program?.name} ended with ${exit} after SIGTERM`);
}

function until(program: Program, what: string, check: () => Promise<boolean>): Promise<unknown> {
  const ended = program.exited.then((exit) => {
    throw new Error(`${program.name} ended with ${exit} before it was ${what}`);
  });
  return Promise.race([
    ended,
    waitUntil(`${program.name} is ${what}`, check, {
      timeoutMs: START_LIMIT_MS,
      intervalMs: START_POLL_MS,
    }),
  ]);
}

export interface UpgradableProcess {
  readonly id: string;
  /** The admin address of the running process. */
  readonly admin: string;
  /** Starts `release`, replacing any running process, and waits until the upgrade can safely continue. */
  run(release: Release): Promise<void>;
}

/** @returns the processes in upgrade order. A small run upgrades only one replica and two agents. */
export function upgradeOrderOf(
  { isSmall, upgrade }: RunScale,
  replicas: readonly UpgradableProcess[],
  agents: readonly UpgradableProcess[],
): UpgradableProcess[] {
  const groups = isSmall ? [replicas.slice(0, 1), agents.slice(0, 2)] : [replicas, agents];
  return (upgrade?.agentsFirst ? groups.toReversed() : groups).flat();
}

export interface UpgradedReplica extends UpgradableProcess {
  readonly grpc: string;
  readonly consul: string;
  readonly stateDir: string;
}

/** The credentials that a replica of a strict cluster needs. */
interface Secured {
  readonly joinToken: string | undefined;
  /** Gets a bearer token for the admin port. May fail until the first replica runs. */
  readonly bearer: () => Promise<string>;
}

export async function createReplica(
  stage: Stage,
  id: string,
  nats: string,
  secured?: Secured,
): Promise<UpgradedReplica> {
  const [grpc, admin, consul] = [await freeAddress(), await freeAddress(), await freeAddress()];
  const stateDir = join(stage.directory, id);
  const settings = {
    address: grpc,
    advertise: grpc,
    adminAddress: admin,
    replicaId: id,
    stateDir,
    nats,
    settleAfter: "5s",
    joinToken: secured?.joinToken,
    // No Consul client caches a list here, and each drain after a restart would wait 40 s for one.
    flags: ["--consul", consul, "--reader-cache-times", "consul=1s"],
  };
  let program: Program | undefined;
  return {
    id,
    grpc,
    admin,
    consul,
    stateDir,
    async run(release) {
      const { version } = release;
      await stop(program);
      program = launchServer(stage, id, { ...settings, release });
      // Getting the bearer token starts a process, so it is not tried before the replica listens.
      await until(program, "listening", () =>
        requestJsonOrThrow(admin, "/healthz").then(() => true),
      );
      await until(program, `settled with ${version}`, async () => {
        const status = await requestJsonOrThrow<{ isSettled: boolean; softwareVersion: string }>(
          admin,
          "/status",
          "GET",
          undefined,
          await secured?.bearer(),
        );
        return status.isSettled && status.softwareVersion.split("+")[0] === version;
      });
    },
  };
}

/** @returns a line for each part of the replica's stored state that was unreadable or set aside as corrupt */
export async function findStorageProblems(
  { id, admin, stateDir }: UpgradedReplica,
  bearer?: string,
): Promise<string[]> {
  const { degraded } = await requestJsonOrThrow<{ degraded: string[] }>(
    admin,
    "/status",
    "GET",
    undefined,
    bearer,
  );
  const setAside = readdirSync(stateDir).filter((name) => name.includes("corrupt"));
  return [...degraded, ...setAside].map((problem) => `${id} could not use its state: ${problem}`);
}

export interface UpgradedAgent extends UpgradableProcess {
  readonly origin: string;
  /** The wall-clock periods in which a replaced process was stopping. */
  readonly stops: readonly { readonly fromMs: number; readonly untilMs: number }[];
}

export async function createAgent(
  stage: Stage,
  id: string,
  settings: object,
): Promise<UpgradedAgent> {
  const listen = await freeAddress();
  const config = join(stage.directory, `${id}.yaml`);
  writeFileSync(
    config,
    JSON.stringify({ id, listen, stateDir: join(stage.directory, id), ...settings }),
  );
  let program: Program | undefined;
  let admin = "";
  const stops: { fromMs: number; untilMs: number }[] = [];
  return {
    id,
    stops,
    origin: `http://${listen}`,
    get admin() {
      return admin;
    },
    async run({ main }) {
      // Each process gets its own admin port, because on a shared port the old process might answer for the new one.
      const next = await freeAddress();
      const args = [
        "agent",
        "--config",
        config,
        "--admin",
        next,
        ...(program ? ["--take-over"] : []),
      ];
      const [former, successor] = [program, stage.script(id, main, args)];
      await until(successor, "ready, with its instances registered", async () => {
        await requestJsonOrThrow(next, "/ready");
        const { instances } = await requestJsonOrThrow<{ instances: { status: string }[] }>(
          next,
          "/instances",
        );
        return instances.every(({ status }) => status === "registered");
      });
      [program, admin] = [successor, next];
      const fromMs = Date.now();
      await stop(former);
      stops.push({ fromMs, untilMs: Date.now() });
    },
  };
}
