import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { ClusterOptions } from "../../../src/replication/cluster.ts";
import { ReplicationWire } from "../../../src/replication/wire/replication.ts";
import { ClusterSubjects } from "../../../src/shared/nats/core/subjects.ts";
import { trafficCodec } from "../../../src/telemetry/wire/traffic.ts";
import { aControlPlane } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { seededRandom } from "../determinism/seeded-random.ts";
import { FakeBusNetwork } from "./fake-bus-network.ts";

/** Runs production replicas, with the real wire format, on a shared fake network and clock. */
export class ReplicaPair {
  readonly clock = new FakeClock();
  readonly network = new FakeBusNetwork({ clock: this.clock, random: seededRandom(1) });

  start(replicaId: string): ControlPlane {
    return aControlPlane(this.clock, { replicaId, cluster: this.join(replicaId) });
  }

  /** Adds a node to the network, and returns the cluster options for that replica. */
  join(replicaId: string): ClusterOptions {
    return {
      bus: this.network.join(replicaId),
      codec: new ReplicationWire("test"),
      trafficCodec,
      subjects: new ClusterSubjects("test"),
      address: `${replicaId}:7400`,
      random: seededRandom(2),
    };
  }

  /** Advances the clock in 10 ms steps, letting messages be processed in between. */
  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.clock.advance(10);
      for (let i = 0; i < 20; i++) await null;
    }
  }
}
