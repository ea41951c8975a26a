import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { request } from "undici";
import type { AttachRequest, AttachResponse } from "../../../src/gen/weir/v1/registry.ts";
import { SERVICE_WAIT_MS } from "../../../src/proxy/request/request-path.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { instanceToWire } from "../../../src/shared/wire/instance.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { anInstance } from "../../support/registry/builders.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { measureWithRetries } from "../harness/measure.ts";
import { Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  LOADED_SERVICE,
  loadFailureLines,
  type RunOutcome,
  type RunScale,
} from "../harness/scale.ts";
import { type Program, type SpawnedProgram, Stage } from "../harness/stage.ts";

const PROBE = new URL("heap-probe.mjs", import.meta.url).href;
const PROBED = ["env", `NODE_OPTIONS=--expose-gc --import ${PROBE}`];

const RETENTION_MS = 5_000;

/** The number of services that each round creates, and their lifetime. */
const ROUND = { names: 500, ms: 400 };

/** Every Nth service of a round receives a request through each agent. */
const ASK_EVERY = 10;

const MAX_GROWTH = 1.1;

/**
 * Creates and removes services, like preview environments, under a steady load, and checks all heaps for leaks. One
 * agent watches all services, and another subscribes on demand.
 */
export function runSoakScenario(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  const rounds = scale.soakNames / ROUND.names;
  return Stage.run(say, async (stage) => {
    const flags = ["--retention", `${RETENTION_MS}ms`];
    const plane = await startControlPlane(stage, { settleAfter: "1s", flags, within: PROBED });
    const nginx = await stage.nginx({ name: "app" });
    await new Registrar(stage, plane, LOADED_SERVICE).register(nginx);
    const common = { controlPlane: plane.address, within: PROBED };
    const agents = [
      await startAgent(stage, { ...common, id: "gateway", config: { subscribe: ["*"] } }),
      await startAgent(stage, { ...common, id: "sidecar" }),
    ];
    await waitUntilSettled(plane);
    const requestsPerSecond = scale.isSmall ? scale.requestsPerSecond : 200;
    const load = new LoadGenerator({
      targets: agents,
      requestsPerSecond,
      slowShare: 0,
      bodyBytes: 100,
    });
    const previews = new Previews(stage, scale, plane, agents, nginx.port);
    const half = async (): Promise<void> => {
      for (let round = 0; round < rounds / 2; round++) await previews.round();
    };
    const weigh = async (): Promise<number[]> => {
      // Waits out the retention of the last services, so that both measurements see the same state.
      await delay(2 * RETENTION_MS);
      const heaps = await Promise.all([plane, ...agents].map((one) => heapMb(one.program())));
      stage.note(`after ${previews.names} names: ${heaps.join(", ")} MB in server and agents`);
      return heaps;
    };
    const before = await half().then(weigh);
    await half();
    const after = await measureWithRetries(scale, weigh, (heaps) =>
      heaps.every((mb, i) => mb <= MAX_GROWTH * (before[i] ?? 0)),
    );
    const [server = 0, ...ofAgents] = after.map((mb, i) =>
      Number((mb / (before[i] ?? 0)).toFixed(3)),
    );
    const report = await load.finish();
    const figures = {
      names: previews.names,
      requests: report.requests + previews.requests,
      failed: report.failed + previews.failures.length,
      heap_growth_server: server,
      heap_growth_agent: Math.max(...ofAgents),
      heap_mb_server: after[0] ?? 0,
      heap_mb_agent: Math.max(...after.slice(1)),
    };
    const grown =
      Math.max(server, ...ofAgents) <= MAX_GROWTH ? [] : ["a heap grew by more than a tenth"];
    return buildRunOutcome("soak", figures, [
      ...loadFailureLines(report),
      ...previews.failures.slice(0, 5),
      ...grown,
    ]);
  });
}

async function heapMb(program: Program): Promise<number> {
  const { child } = program as SpawnedProgram;
  child.send("heap");
  const [bytes] = await once(child, "message");
  return Number((bytes / 2 ** 20).toFixed(2));
}

/** Services with one instance each, whose names are never used again. */
class Previews {
  names = 0;
  requests = 0;
  readonly failures: string[] = [];
  readonly #stream: ReturnType<ControlPlane["registry"]["attach"]>;
  readonly #agents: readonly AgentProcess[];
  readonly #port: number;
  readonly #scale: RunScale;

  constructor(
    stage: Stage,
    scale: RunScale,
    plane: ControlPlane,
    agents: readonly AgentProcess[],
    port: number,
  ) {
    this.#scale = scale;
    this.#agents = agents;
    this.#port = port;
    this.#stream = plane.registry.attach().on("error", (error) => this.failures.push(`${error}`));
    stage.onClose(() => void this.#stream.end());
    const value = { clientId: "previews", softwareVersion: "" };
    this.#stream.write({ message: { $case: "hello", value } });
  }

  async round(): Promise<void> {
    const lifetime = delay(ROUND.ms);
    const names = Array.from({ length: ROUND.names }, () => `preview-${++this.names}`);
    const registrations = names.map((service) => {
      const ports = [{ name: "http", port: this.#port, protocol: "http1" as const }];
      const address = { kind: "ip", value: "127.0.0.1" } as const;
      const registrationId = service as RegistrationId;
      const instance = instanceToWire(
        anInstance({ service, id: "one", address, ports, registrationId }),
      );
      return { instance, serviceDefaults: undefined, leaseToken: Buffer.alloc(0) };
    });
    await this.#send({ $case: "register", value: { requestId: 1n, registrations } }, "registered");
    const asked = names.filter((_, i) => i % ASK_EVERY === 0);
    await Promise.all(this.#agents.flatMap((agent) => asked.map((name) => this.#ask(agent, name))));
    await lifetime;
    const leases = names.map((service) => {
      return { namespace: "default", service, instanceId: "one", registrationId: service };
    });
    await this.#send({ $case: "deregister", value: { requestId: 2n, leases } }, "deregistered");
  }

  #send(message: AttachRequest["message"], answer: string): Promise<void> {
    return new Promise((resolve) => {
      const listener = (response: AttachResponse): void => {
        if (response.message?.$case !== answer) return;
        this.#stream.off("data", listener);
        resolve();
      };
      this.#stream.on("data", listener).write({ message });
    });
  }

  async #ask({ id, origin }: AgentProcess, name: string): Promise<void> {
    this.requests += 1;
    const ask = async () => {
      const { statusCode, body } = await request(origin, { headers: { host: `${name}.weir` } });
      return { statusCode, text: await body.text() };
    };
    // An agent waits 2 s for a new service's endpoints. A busy machine can exceed that time, so retry.
    const isInTime = ({ text }: { text: string }) => !text.includes(`${SERVICE_WAIT_MS} ms`);
    const { statusCode, text } = await measureWithRetries(this.#scale, ask, isInTime);
    if (statusCode !== 200) this.failures.push(`${name} through ${id}: ${text}`);
  }
}
