import { setTimeout as delay } from "node:timers/promises";
import { Client, credentials } from "@grpc/grpc-js";
import { type Dispatcher, Pool } from "undici";
import { Mesh } from "../../../src/apps/library/main.ts";
import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { LoadLoop } from "../../support/load/load-loop.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { startAgent } from "../harness/agents.ts";
import { type Replica, startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { startGrpcInstance } from "../harness/grpc-instances.ts";
import { buildGoGrpcPrograms, installPythonPrograms } from "../harness/grpc-programs.ts";
import { Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  LOADED_SERVICE,
  type RunOutcome,
  type RunScale,
  SERVICE_HOST,
} from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startEnvoy, startXdsClients } from "../harness/xds-clients.ts";
import { applyRoutes, labelsOf, startVersionInstance } from "./versions.ts";

const GRPC_SERVICE = "echo";
const INSTANCES = ["v1-a", "v1-b", "v2-a"];

/**
 * The new version's traffic share at each step, and the requests per client. With these counts, the tolerance is at
 * least four standard deviations.
 */
const STEPS = [
  { percent: 1, requests: 40_000 },
  { percent: 50, requests: 2_000 },
  { percent: 100, requests: 2_000 },
  { percent: 50, requests: 2_000 },
  { percent: 0, requests: 2_000 },
];

const SMALL_STEPS = [
  { percent: 50, requests: 800 },
  { percent: 100, requests: 200 },
  { percent: 0, requests: 200 },
];

const MAX_SHARE_ERROR = 0.2;
const BATCH = 200;

/** Sends `count` requests. @returns the response counts by instance, and a line for each failure */
type Send = (
  count: number,
) => Promise<{ answered: Readonly<Record<string, number>>; failures: readonly string[] }>;

/** A client that sends requests continuously, so that each Route change happens under load. */
class Caller {
  readonly name: string;
  readonly failures: string[] = [];
  requests = 0;
  readonly #send: Send;
  #step = { wanted: 0, all: 0, fresh: 0 };
  readonly #loop: LoadLoop;

  constructor(name: string, send: Send) {
    this.name = name;
    this.#send = send;
    this.#loop = startLoadLoop({ pauseMs: 0 }, () => this.#sendBatch());
  }

  /** @returns the share of the new version among the next requests */
  async measure(wanted: number): Promise<number> {
    const step = { wanted, all: 0, fresh: 0 };
    this.#step = step;
    const what = `${wanted} requests of ${this.name}`;
    const isOver = () => step.all >= wanted || this.#loop.failures.length > 0;
    await waitUntil(what, isOver, { timeoutMs: 600_000 });
    return step.fresh / step.all;
  }

  finish(): Promise<unknown> {
    return this.#loop.finish();
  }

  async #sendBatch(): Promise<void> {
    const step = this.#step;
    const isMeasured = step.all < step.wanted;
    const count = isMeasured ? BATCH : 4;
    const { answered, failures } = await this.#send(count);
    this.requests += count;
    this.failures.push(...failures.map((line) => `${this.name}: ${line}`));
    if (!isMeasured) await delay(100);
    else {
      step.all += count;
      step.fresh += answered["v2-a"] ?? 0;
    }
  }
}

/** Moves traffic to a new version and back, while every kind of client sends requests, through three replicas. */
export function runCanaryScenario(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const { replicas } = await startCluster(stage, { settleAfter: "2s" });
    await waitUntilAllSettled(replicas);
    const [first] = replicas as [Replica];
    const split = (percent: number): Promise<string> => {
      const weights = Object.entries({ v1: 100 - percent, v2: percent });
      const spec = {
        backends: weights.map(([version, weight]) => ({ subset: { version }, weight })),
      };
      return applyRoutes(stage, first.address, { [LOADED_SERVICE]: spec, [GRPC_SERVICE]: spec });
    };
    await startInstances(stage, first, scale.grpc.withGo);
    await split(0);
    const callers = await startCallers(stage, replicas, scale);
    const errors: number[] = [];
    for (const { percent, requests } of scale.isSmall ? SMALL_STEPS : STEPS) {
      await split(percent);
      const shares = await Promise.all(callers.map((caller) => caller.measure(requests)));
      const found = callers.map(({ name }, i) => `${name} ${(100 * (shares[i] ?? 0)).toFixed(2)}`);
      stage.note(`${percent} %: ${found.join(", ")}`);
      errors.push(...shares.map((share) => shareError(share, percent / 100)));
    }
    await Promise.all(callers.map((caller) => caller.finish()));
    const failures = callers.flatMap((caller) => caller.failures);
    const figures = {
      requests: callers.reduce((sum, { requests }) => sum + requests, 0),
      failed: failures.length,
      share_error_max: Number(Math.max(...errors).toFixed(3)),
    };
    const isOff = !(figures.share_error_max <= MAX_SHARE_ERROR);
    const off = isOff ? ["a share is off by more than a fifth"] : [];
    return buildRunOutcome("canary", figures, [...failures.slice(0, 10), ...off]);
  });
}

/** Returns the share's error relative to the smaller target share, or 1 if a version with no share got a request. */
function shareError(share: number, wanted: number): number {
  const smaller = Math.min(wanted, 1 - wanted);
  return smaller === 0 ? Number(share !== wanted) : Math.abs(share - wanted) / smaller;
}

async function startInstances(stage: Stage, replica: Replica, withGo: boolean): Promise<void> {
  const http = new Registrar(stage, replica, LOADED_SERVICE);
  const grpc = new Registrar(stage, replica, GRPC_SERVICE, Protocol.PROTOCOL_GRPC);
  const programs = await (withGo
    ? buildGoGrpcPrograms().catch(installPythonPrograms)
    : installPythonPrograms());
  for (const name of INSTANCES) {
    await http.register(await startVersionInstance(stage, name));
    await startGrpcInstance(stage, grpc, programs, name, { metadata: labelsOf(name) });
  }
}

async function startCallers(stage: Stage, replicas: readonly Replica[], scale: RunScale) {
  const [first, second, third] = replicas as [Replica, Replica, Replica];
  const agent = await startAgent(stage, { id: "agent", controlPlane: first.address });
  const subscribe = [LOADED_SERVICE, GRPC_SERVICE];
  const mesh = await Mesh.connect({ controlPlane: [second.address], subscribe });
  stage.onClose(() => mesh.close(0));
  const listen = `127.0.0.1:${await freePort()}`;
  const gateway = { gateway: "edge", listen, routes: [{ service: LOADED_SERVICE }] };
  await startEnvoy(stage, second, JSON.stringify(gateway));
  await waitUntil("envoy answers", async () => (await fetch(`http://${listen}`)).ok);
  const hasGo = scale.grpc.withGo && (await buildGoGrpcPrograms().then(Boolean, () => false));
  const languages = ["python", "node", ...(hasGo ? ["go"] : [])];
  const xds = await startXdsClients(stage, third, GRPC_SERVICE, languages);
  const client = new Client(`weir:${GRPC_SERVICE}`, credentials.createInsecure());
  stage.onClose(() => client.close() as undefined);
  return [
    new Caller("agent", overHttp(new Pool(agent.origin), agent.origin)),
    new Caller("library", overHttp(mesh.dispatcher, `http://${SERVICE_HOST}`)),
    new Caller(
      "library-grpc",
      inTurns(() => callEcho(client)),
    ),
    new Caller("envoy", overHttp(new Pool(`http://${listen}`), `http://${listen}`)),
    ...xds.map((caller) => new Caller(caller.name, (count) => caller.equal(count))),
  ];
}

function overHttp(dispatcher: Dispatcher, origin: string): Send {
  return inTurns(async () => {
    const request = { origin, path: "/", method: "GET", headers: { host: SERVICE_HOST } };
    const { statusCode, body } = await dispatcher.request(request);
    const text = await body.text();
    if (statusCode !== 200) throw new Error(`${statusCode} ${text}`);
    return text;
  });
}

function callEcho(client: Client): Promise<string> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      "/weir.test.Echo/Unary",
      (text: string) => Buffer.from(text),
      String,
      "hello",
      (error, answer = "") =>
        error === null ? resolve(answer.split(" ")[0] ?? "") : reject(error),
    );
  });
}

/** Builds a `Send` that runs `ask` in eight concurrent loops. @param ask resolves with the instance's name */
function inTurns(ask: () => Promise<string>): Send {
  return async (count) => {
    const answered: Record<string, number> = {};
    const failures: string[] = [];
    let left = count;
    const work = async (): Promise<void> => {
      while (left-- > 0) {
        const name = await ask().catch((error: unknown) => void failures.push(String(error)));
        if (name !== undefined) answered[name] = (answered[name] ?? 0) + 1;
      }
    };
    await Promise.all(Array.from({ length: 8 }, work));
    return { answered, failures };
  };
}
