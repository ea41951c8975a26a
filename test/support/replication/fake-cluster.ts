import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { ReplicationWire } from "../../../src/replication/wire/replication.ts";
import { ClusterSubjects } from "../../../src/shared/nats/core/subjects.ts";
import type { LeaderElection } from "../../../src/shared/nats/leadership.ts";
import { aControlPlane } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { seededRandom } from "../determinism/seeded-random.ts";
import { FakeBusNetwork } from "./fake-bus-network.ts";

/** Runs production replicas, with the real wire format, on a fake network. */
export class FakeCluster {
  readonly clock = new FakeClock();
  readonly network = new FakeBusNetwork({ clock: this.clock, random: seededRandom(1) });
  /** The `HOST:PORT` addresses that refuse probes. Probes of other addresses succeed by default. */
  readonly refused = new Set<string>();
  /** The addresses whose probes get no response. */
  readonly silent = new Set<string>();
  /** The reasons for which replicas were fenced. */
  readonly fenced: string[] = [];

  /** Starts a replica. @param node its network name, which must differ if two processes share a replica id */
  replica(
    replicaId: string,
    node = replicaId,
    options: Parameters<typeof aControlPlane>[1] = {},
    leadership?: LeaderElection,
  ): ControlPlane {
    return aControlPlane(this.clock, {
      ...options,
      replicaId,
      fenced: (reason) => void this.fenced.push(reason),
      cluster: {
        bus: this.network.join(node),
        codec: new ReplicationWire("test"),
        subjects: new ClusterSubjects("test"),
        address: `${replicaId}:7400`,
        random: seededRandom(2),
        ...(leadership && { leadership }),
        prober: {
          probe: async ({ host, port }) =>
            this.refused.has(`${host}:${port}`)
              ? { ok: false, detail: "refused", isRefused: true }
              : { ok: !this.silent.has(`${host}:${port}`), detail: "" },
        },
      },
    });
  }

  /** Advances the clock in steps, letting promises settle in between. @param stepMs increase it to simulate hours */
  async pass(ms: number, stepMs = 10): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      this.clock.advance(stepMs);
      for (let i = 0; i < 20; i++) await null;
    }
  }
}
