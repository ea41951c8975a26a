/** One cluster in which many scenarios experience the same fault at the same time. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import type {
  DrainResponse,
  InstanceView,
  ListInstancesResponse,
} from "../../../src/gen/weir/v1/registry.ts";
import { Instance } from "../../../src/gen/weir/v1/types.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { type Replica, startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { promisifyUnaryCall } from "../harness/control-plane.ts";
import type { Stage } from "../harness/stage.ts";
import type { TestInstanceInfo } from "./programs.ts";

/** A scenario that has run up to the step at which the fault is injected. */
export interface PreparedScenario {
  /** Runs just before the fault, after all scenarios are prepared. Use it for a short-lived step. */
  justBefore?(): Promise<unknown>;
  after(): Promise<unknown>;
}

export interface ClientScenario {
  readonly name: string;
  /** Prepares the scenario. This and the later phases throw if the client breaks the contract. */
  prepare(round: FaultTestCluster): Promise<PreparedScenario>;
}

export class FaultTestCluster {
  readonly stage: Stage;
  /** The replica that suffers the fault. */
  readonly victim: Replica;
  /** The replica through which the scenarios act and observe. */
  readonly witness: Replica;
  readonly others: readonly Replica[];

  private constructor(stage: Stage, [victim, ...others]: readonly Replica[]) {
    const [witness] = others;
    if (victim === undefined || witness === undefined)
      throw new Error("a round needs several replicas");
    this.stage = stage;
    this.victim = victim;
    this.witness = witness;
    this.others = others;
  }

  static async start(stage: Stage): Promise<FaultTestCluster> {
    const { replicas } = await startCluster(stage, { settleAfter: "2s" });
    await waitUntilAllSettled(replicas);
    return new FaultTestCluster(stage, replicas);
  }

  /**
   * Returns a relay address for each replica. Clients choose an address at random, so a relay gets its replica at its
   * first connection, and the first relay that the client tries leads to `first`.
   */
  addressesStartingAt(first: Replica): Promise<string[]> {
    const unassigned = [first, ...[this.victim, ...this.others].filter((one) => one !== first)];
    return Promise.all(unassigned.map(() => this.#relay(() => unassigned.shift() ?? first)));
  }

  /** Registers an instance that needs no renewal during the round. */
  async register(
    { namespace, service, id, port }: TestInstanceInfo,
    more: Partial<Instance> = {},
  ): Promise<void> {
    const instance: Instance = {
      ...Instance.decode(new Uint8Array()),
      namespace,
      service,
      id,
      address: { target: { $case: "ip", value: "127.0.0.1" } },
      ports: [{ name: "http", port, protocol: 0 }],
      lease: { seconds: 300n, nanos: 0 },
      ...more,
    };
    const request = { instance, serviceDefaults: undefined, leaseToken: Buffer.alloc(0) };
    await promisifyUnaryCall((done) => this.witness.registry.register(request, done));
  }

  async deregister(registrant: TestInstanceInfo): Promise<void> {
    await promisifyUnaryCall((done) =>
      this.witness.registry.deregister({ lease: leaseOf(registrant) }, done),
    );
  }

  async evict(registrant: TestInstanceInfo): Promise<void> {
    await promisifyUnaryCall((done) =>
      this.witness.admin.evict({ lease: leaseOf(registrant) }, done),
    );
  }

  drain(registrant: TestInstanceInfo, seconds: number): Promise<DrainResponse> {
    const request = {
      lease: leaseOf(registrant),
      deadline: { seconds: BigInt(seconds), nanos: 0 },
    };
    return promisifyUnaryCall((done) => this.witness.registry.drain(request, done));
  }

  async viewOf(
    { namespace, service, id }: TestInstanceInfo,
    at = this.witness,
  ): Promise<InstanceView | undefined> {
    const request = { namespace, service, metadata: new Map(), pageSize: 0, pageToken: "" };
    const { instances } = await promisifyUnaryCall<ListInstancesResponse>((done) =>
      at.registry.listInstances(request, done),
    );
    return instances.find(({ instance }) => instance?.id === id);
  }

  async #relay(assign: () => Replica): Promise<string> {
    let address: string | undefined;
    const sockets = new Set<Socket>();
    const server = createServer((client) => {
      address ??= assign().address;
      const replica = connect(Number(address.split(":")[1]), "127.0.0.1");
      for (const [from, to] of [
        [client, replica],
        [replica, client],
      ] as const) {
        sockets.add(from.setNoDelay());
        from.on("error", () => to.destroy()).pipe(to);
      }
    });
    const port = await freePort();
    await once(server.listen(port, "127.0.0.1"), "listening");
    this.stage.onClose(async () => {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    });
    return `127.0.0.1:${port}`;
  }
}

function leaseOf({ namespace, service, id }: TestInstanceInfo) {
  return { namespace, service, instanceId: id, registrationId: "" };
}
