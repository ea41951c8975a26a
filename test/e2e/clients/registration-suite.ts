/** The contract for registration clients. An agent calls the client's service throughout, and no request may fail. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { EndpointState } from "../../../src/gen/weir/v1/types.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startAgent } from "../harness/agents.ts";
import type { SpawnedProgram } from "../harness/stage.ts";
import type { RegistrationClient } from "./programs.ts";
import type { ClientScenario, FaultTestCluster, PreparedScenario } from "./round.ts";
import { PostLoad, TestBackend } from "./traffic.ts";

/** A wait that is long enough for a client that stopped renewing to lose its 15 s lease. */
const BEYOND_LEASE_MS = 20_000;

/** A wait that exceeds the 5 s after which a client renews its lease or tries to reclaim its id. */
const BEYOND_RETRY_MS = 7_000;

const POLL = { intervalMs: 250 };

const callers = new WeakMap<FaultTestCluster, Promise<number>>();

/** A client under test with its own service, in which a second instance can serve all requests. */
class Subject {
  readonly round: FaultTestCluster;
  readonly client: RegistrationClient;
  readonly backend: TestBackend;
  readonly load: PostLoad;
  hasExited = false;
  #program: SpawnedProgram | undefined;

  private constructor(
    round: FaultTestCluster,
    client: RegistrationClient,
    backend: TestBackend,
    load: PostLoad,
  ) {
    this.round = round;
    this.client = client;
    this.backend = backend;
    this.load = load;
  }

  static async create(
    round: FaultTestCluster,
    client: RegistrationClient,
    step: string,
  ): Promise<Subject> {
    const name = {
      namespace: step === "namespace" ? "shop" : "default",
      service: `${client.name}-${step}`,
    };
    const steady = await TestBackend.start(round.stage, { ...name, id: "steady" });
    await round.register(steady);
    const backend = await TestBackend.start(round.stage, { ...name, id: "own" });
    const load = new PostLoad(round.stage, await callerOf(round), backend);
    // Wait for traffic first, or the agent might still be subscribing when the fault occurs.
    await steady.getsRequests();
    return new Subject(round, client, backend, load);
  }

  async start(more: readonly string[] = []): Promise<void> {
    const { round, client, backend } = this;
    const replicas = await round.addressesStartingAt(round.victim);
    const program = round.stage.spawnCommand(backend.service, [
      ...client.command(backend, replicas.join()),
      ...more,
    ]);
    this.#program = program;
    void program.exited.then(() => {
      this.hasExited = true;
      // The application outlives a command that exits by itself, for example after an eviction.
      if (client.isInApplication || program.child.killed) backend.kill();
    });
    await this.logs(/registered/);
    await backend.getsRequests();
  }

  logs(pattern: RegExp): Promise<unknown> {
    const path = this.#program?.logPath ?? "";
    return waitUntil(
      `the client logs ${pattern}`,
      () => pattern.test(readFileSync(path, "utf8")),
      POLL,
    );
  }

  reportHealth(health: "healthy" | "unhealthy"): void {
    this.#program?.child.stdin?.write(`${health}\n`);
  }

  terminate(): void {
    this.#program?.signal("SIGTERM");
  }

  async state(): Promise<number | undefined> {
    return (await this.round.viewOf(this.backend))?.state;
  }

  becomes(what: string, ...states: readonly (number | undefined)[]): Promise<unknown> {
    return waitUntil(
      `the instance is ${what}`,
      async () => states.includes(await this.state()),
      POLL,
    );
  }

  async exits(): Promise<void> {
    await waitUntil("the client exits", () => this.hasExited);
  }

  /** Waits until the instance is removed, or is draining because only the faulty replica got its deregistration. */
  async leavesDespiteFault(): Promise<void> {
    await this.exits();
    await this.becomes("out of service", undefined, EndpointState.ENDPOINT_STATE_DRAINING);
    await this.load.end();
  }
}

type Step = (subject: Subject) => Promise<PreparedScenario>;

/** The steps of a registration's lifecycle at which the test makes the client's replica fail. */
const STEPS: Record<string, Step> = {
  start: async (subject) => ({
    after: async () => {
      await subject.start();
      await subject.load.end();
    },
  }),

  async renewal(subject) {
    await subject.start();
    return {
      async after() {
        for (
          const endMs = performance.now() + BEYOND_LEASE_MS;
          performance.now() < endMs;
          await delay(500)
        )
          assert.notEqual(await subject.state(), undefined, "the instance was removed");
        await subject.becomes("healthy", EndpointState.ENDPOINT_STATE_HEALTHY);
        // Evict the instance. The client can log the eviction only if it has found a working replica.
        await subject.round.evict(subject.backend);
        await subject.logs(/evicted/);
        await subject.load.end();
      },
    };
  },

  async health(subject) {
    await subject.start();
    return {
      async after() {
        subject.reportHealth("unhealthy");
        await subject.becomes("unhealthy", EndpointState.ENDPOINT_STATE_UNHEALTHY);
        await subject.load.leaves(subject.backend);
        subject.reportHealth("healthy");
        await subject.backend.getsRequests();
        await subject.load.end();
      },
    };
  },

  async stop(subject) {
    await subject.start();
    return {
      async after() {
        subject.terminate();
        await subject.leavesDespiteFault();
      },
    };
  },

  async drain(subject) {
    await subject.start();
    let complete = (): void => undefined;
    return {
      async justBefore() {
        complete = await subject.backend.holdRequest();
        subject.terminate();
        await subject.becomes("draining", EndpointState.ENDPOINT_STATE_DRAINING);
      },
      async after() {
        await delay(3_000);
        assert(!subject.hasExited, "the client exited during a request");
        complete();
        await subject.leavesDespiteFault();
      },
    };
  },
};

/** The scenarios that involve no replica fault. */
const EVENTS: Record<string, (subject: Subject) => Promise<void>> = {
  async takeover(subject) {
    const { round, backend, load } = subject;
    const successor = await takeOver(subject);
    await delay(BEYOND_RETRY_MS);
    subject.terminate();
    await subject.exits();
    const view = await round.viewOf(backend);
    assert.equal(view?.instance?.ports[0]?.port, successor.port, "the successor lost its id");
    assert(!view.draining, "the successor was drained");
    await load.end();
  },

  async "aborted-takeover"(subject) {
    const successor = await takeOver(subject);
    await delay(BEYOND_RETRY_MS);
    await subject.round.deregister(successor);
    // Callers can learn of the return before the client does, which drains only a confirmed registration.
    for (let i = 0; i < 5; i++) await subject.backend.getsRequests();
    await leavesCleanly(subject);
  },

  async eviction(subject) {
    await subject.load.end();
    await subject.round.evict(subject.backend);
    await delay(BEYOND_RETRY_MS);
    await subject.logs(/evicted/);
    assert.equal(await subject.state(), undefined, "the instance returned");
    subject.terminate();
    await subject.exits();
  },

  namespace: leavesCleanly,
};

async function takeOver({ round, backend, load }: Subject): Promise<TestBackend> {
  const successor = await TestBackend.start(round.stage, backend);
  await round.register(successor, { registrationId: "successor" });
  await successor.getsRequests();
  await load.leaves(backend);
  return successor;
}

async function leavesCleanly(subject: Subject): Promise<void> {
  subject.terminate();
  await subject.exits();
  await waitUntil("the instance is removed", async () => (await subject.state()) === undefined, {
    timeoutMs: 10_000,
  });
  await subject.load.end();
}

/** Returns scenarios in which a replica fails at a step of a registration. @param steps default: all steps */
export function registrationFaultCases(
  clients: readonly RegistrationClient[],
  steps = Object.keys(STEPS),
): ClientScenario[] {
  return scenariosOf(
    clients,
    Object.entries(STEPS).filter(([name]) => steps.includes(name)),
  );
}

/** Returns the registration scenarios that involve no replica fault. @param events default: all events */
export function registrationEventCases(
  clients: readonly RegistrationClient[],
  events = Object.keys(EVENTS),
): ClientScenario[] {
  const steps = Object.entries(EVENTS)
    .filter(([name]) => events.includes(name))
    .map(([name, event]): [string, Step] => [
      name,
      async (subject) => {
        await subject.start(name === "aborted-takeover" ? subject.client.reclaimArguments : []);
        return { after: () => event(subject) };
      },
    ]);
  return scenariosOf(clients, steps);
}

function scenariosOf(
  clients: readonly RegistrationClient[],
  steps: readonly [string, Step][],
): ClientScenario[] {
  return clients.flatMap((client) =>
    steps
      .filter(([name]) => client.isInApplication || name !== "health")
      .map(([name, step]) => ({
        name: `${client.name}, ${name}`,
        prepare: async (round) => step(await Subject.create(round, client, name)),
      })),
  );
}

/** Starts the round's shared calling agent, if it is not running yet. @returns its port */
function callerOf(round: FaultTestCluster): Promise<number> {
  const start = async (): Promise<number> => {
    const { origin } = await startAgent(round.stage, {
      id: "caller",
      controlPlane: round.witness.address,
    });
    return Number(new URL(origin).port);
  };
  return callers.getOrInsertComputed(round, start);
}
