/** The Watch stream contract for agents. The agent under test proxies requests throughout, and none may fail. */
import assert from "node:assert/strict";
import { DrainOutcome } from "../../../src/gen/weir/v1/registry.ts";
import { Health } from "../../../src/gen/weir/v1/types.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import type { Replica } from "../harness/cluster.ts";
import { WATCH_CLIENTS, type WatchClientProgram } from "./programs.ts";
import type { ClientScenario, FaultTestCluster, PreparedScenario } from "./round.ts";
import { PostLoad, TestBackend } from "./traffic.ts";

/** An agent under test with its own service. */
class Subject {
  readonly round: FaultTestCluster;
  readonly #client: WatchClientProgram;
  readonly #name: { readonly namespace: string; readonly service: string };

  constructor(round: FaultTestCluster, client: WatchClientProgram, step: string) {
    this.round = round;
    this.#client = client;
    this.#name = { namespace: "shop", service: `${client.name}-${step}` };
  }

  async instance(
    id: string,
    more: Parameters<FaultTestCluster["register"]>[1] = {},
  ): Promise<TestBackend> {
    const backend = await TestBackend.start(this.round.stage, { ...this.#name, id });
    await this.round.register(backend, more);
    return backend;
  }

  /** Starts the agent, and then its load. */
  async start(first: Replica, backend: TestBackend): Promise<PostLoad> {
    const { round } = this;
    const { namespace, service } = this.#name;
    const [port, replicas] = [await freePort(), await round.addressesStartingAt(first)];
    round.stage.spawnCommand(
      service,
      this.#client.command(`${namespace}/${service}`, port, replicas),
    );
    const headers = { host: `${service}.${namespace}.weir` };
    await waitUntil(
      "the agent serves",
      async () => (await sendRequestTo({ port }, { headers })).status === 200,
      { intervalMs: 250 },
    );
    return new PostLoad(round.stage, port, backend);
  }
}

type Step = (subject: Subject) => Promise<PreparedScenario>;

/** The steps of an agent's lifecycle at which the test makes the agent's replica fail. */
const STEPS: Record<string, Step> = {
  async start(subject) {
    const first = await subject.instance("first");
    return {
      async after() {
        const load = await subject.start(subject.round.victim, first);
        await (await subject.instance("second")).getsRequests();
        await load.end();
      },
    };
  },

  async change(subject) {
    const old = await subject.instance("old");
    const load = await subject.start(subject.round.victim, old);
    return {
      async after() {
        const fresh = await subject.instance("new");
        await subject.round.deregister(old);
        await fresh.getsRequests();
        await load.leaves(old);
        await load.end();
      },
    };
  },

  async drain(subject) {
    const { round } = subject;
    const leaving = await subject.instance("leaving");
    await subject.instance("staying");
    const load = await subject.start(round.victim, leaving);
    const isSafe = async (seconds: number) =>
      (await round.drain(leaving, seconds)).outcome === DrainOutcome.DRAIN_OUTCOME_SAFE;
    let complete = (): void => undefined;
    return {
      async justBefore() {
        complete = await leaving.holdRequest();
        await round.drain(leaving, 0);
      },
      async after() {
        assert(!(await isSafe(4)), "the drain was safe during a request");
        complete();
        assert(await isSafe(90), "the drain did not become safe");
        leaving.kill();
        await load.reached(20, []);
        await load.end();
      },
    };
  },
};

/** Returns scenarios in which a replica fails at a step of an agent's watch. @param steps default: all steps */
export function watchFaultCases(steps = Object.keys(STEPS)): ClientScenario[] {
  const chosen = Object.entries(STEPS).filter(([name]) => steps.includes(name));
  return WATCH_CLIENTS.flatMap((client) =>
    chosen.map(([name, step]) => ({
      name: `${client.name}, ${name}`,
      prepare: (round) => step(new Subject(round, client, name)),
    })),
  );
}

/** The operations that make an instance stop receiving requests. */
const CHANGES: Record<string, (round: FaultTestCluster, backend: TestBackend) => Promise<unknown>> =
  {
    async weight({ stage, witness }, { namespace, service, id }) {
      const args = ["weight", `${namespace}/${service}`, id, "0", "--server", witness.address];
      const { exit, stderr } = await stage.command(args);
      assert.equal(exit, 0, stderr);
    },
    health: (round, backend) => round.register(backend, { health: Health.HEALTH_UNHEALTHY }),
    registration: (round, backend) => round.register(backend, { weight: 0 }),
    drain: (round, backend) => round.drain(backend, 0),
    removal: (round, backend) => round.deregister(backend),
    eviction: (round, backend) => round.evict(backend),
    async takeover(round, backend) {
      await round.register(await TestBackend.start(round.stage, backend), {
        registrationId: "successor",
      });
    },
  };

/** Returns scenarios in which one replica misses all changes, and is then the only replica for a while. */
export function laggingReplicaScenarios(othersReturn: () => Promise<unknown>): ClientScenario[] {
  return WATCH_CLIENTS.map((client) => ({
    name: `${client.name}, lagging replica`,
    async prepare(round) {
      const subject = new Subject(round, client, "lagging");
      const kept = await subject.instance("kept");
      const changed = await Promise.all(Object.keys(CHANGES).map((id) => subject.instance(id)));
      const load = await subject.start(round.witness, kept);
      for (const backend of changed)
        await waitUntil("the victim lists it", () => round.viewOf(backend, round.victim));
      return {
        async justBefore() {
          round.victim.cut();
          for (const backend of changed) await CHANGES[backend.id]?.(round, backend);
          await load.leaves(...changed);
        },
        async after() {
          const reached = await load.reached(80, changed);
          await othersReturn();
          assert.deepEqual(reached, [], `the agent went back to older state: ${reached}`);
          await (await subject.instance("new")).getsRequests();
          await load.end();
        },
      };
    },
  }));
}
