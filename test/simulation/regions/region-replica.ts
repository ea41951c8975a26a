import type { RegionLink } from "../../../src/apps/control-plane/regions/region-link.ts";
import { type ControlPlane, startControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { WatchService } from "../../../src/discovery/watch-service.ts";
import { updateEncoder } from "../../../src/discovery/wire/update.ts";
import { ReplicationWire } from "../../../src/replication/wire/replication.ts";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";
import { ClusterSubjects } from "../../../src/shared/nats/core/subjects.ts";
import { emptyServerHost, quietLog } from "../../support/control-plane/control-plane.ts";
import { type AttachObserver, AttachServerEnd } from "../attach-link.ts";
import type { SimStreamConnection } from "../connection.ts";
import { AgentDisk, createSimRegistryStore, ReplicaDisk } from "../disks.ts";
import { delayedStoreView } from "../resource-follower.ts";
import { SimBus } from "../sim-bus.ts";
import { type PortLookup, simProber } from "../sim-prober.ts";
import { SimProcess } from "../sim-process.ts";
import { simWatchSource, type WatchHost, WatchServerEnd } from "../watch-link.ts";
import { regionOf, type Site, type Stage } from "./stage.ts";

/** The default time for which a restarted replica waits for its clients. */
export const SETTLE_MS = 30_000;

/** The timeout of `RegionLink.canServe`. */
const CONFIRM_MS = 2_000;

/** The suffix of the host name at which other regions reach a replica after its move. */
export const MOVED = ".moved";

const ignore = (): void => undefined;
const UNOBSERVED: AttachObserver = {
  heard: ignore,
  registered: ignore,
  announced: ignore,
  out: ignore,
};

interface Directory extends PortLookup {
  replicaAt(address: string): RegionReplica | undefined;
}

/** The production control plane, with a link to the other regions over the simulated network. */
export class RegionReplica {
  readonly name: string;
  process: SimProcess;
  plane: ControlPlane | undefined;
  /** Whether the replica has lost its disk since all lists last agreed. */
  wasWiped = false;
  /** Whether the replica refuses other regions at its first address. */
  hasMoved = false;
  readonly #disk = new ReplicaDisk();
  readonly #importFiles = new Map<string, AgentDisk>();
  readonly #stage: Stage;
  readonly #site: Site;
  readonly #directory: Directory;

  constructor(stage: Stage, site: Site, name: string, directory: Directory) {
    this.name = name;
    this.#stage = stage;
    this.#site = site;
    this.#directory = directory;
    this.process = new SimProcess(name, stage.timeline, () => 0);
  }

  start(settleAfterMs = SETTLE_MS): void {
    if (this.plane !== undefined) return;
    const [stage, files] = [this.#stage, this.#importFiles];
    const process = new SimProcess(this.name, stage.timeline, () => 0);
    this.process = process;
    stage.say(`${this.name} starts`);
    const plane = startControlPlane({
      replicaId: this.name,
      softwareVersion: "simulated",
      clock: process.clock,
      log: quietLog,
      store: createSimRegistryStore(this.#disk, process, stage),
      resourceStore: delayedStoreView(this.#site.resources, process),
      encoder: updateEncoder,
      resolver: { addresses: async (host) => [host] },
      host: emptyServerHost,
      settleAfterMs,
      ...(this.#site.addresses.length > 1 && { cluster: this.#cluster(process) }),
    });
    this.plane = plane;
    const open = (region: string) => {
      const file = files.getOrInsertComputed(region, () => new AgentDisk());
      return file.store(process, stage);
    };
    plane.regions.start({
      link: this.#link(process),
      store: { open, remove: (region) => files.delete(region) },
    });
    const lost = (): void => {
      this.#site.agentLostAtMs = stage.nowMs;
    };
    for (const host of [this.name, this.name + MOVED])
      stage.network.listeners.set(host, {
        process,
        accept: (connection) =>
          accept(plane, connection, this.hasMoved && host === this.name, lost),
      });
  }

  kill({ losesDisk = false } = {}): void {
    this.#stage.say(`${this.name} crashes${losesDisk ? " and loses its disk" : ""}`);
    this.process.kill();
    this.plane = undefined;
    this.#site.bus.kill(this.name);
    this.#stage.network.died(this.process);
    if (!losesDisk) return;
    this.wasWiped = true;
    this.#disk.wipe();
    this.#importFiles.clear();
  }

  #link(process: SimProcess): RegionLink {
    const { network, timeline } = this.#stage;
    return {
      clusterIdOf: (region) => region,
      onChange: () => ignore,
      watchSource: () => simWatchSource(network, process, (listener) => listener),
      canServe: (_region, address, service) =>
        new Promise((resolve) => {
          process.clock.after(CONFIRM_MS, () => resolve(false));
          const other = this.#directory.replicaAt(address);
          if (other === undefined) return;
          const travel = (receiver: SimProcess, task: () => void) =>
            timeline.after(network.delayMs(this.name, other.name), () => {
              if (!network.link(this.name, other.name).isCut) receiver.run(task);
            });
          travel(other.process, () => {
            const answer = other.plane?.regions.canServe(this.#site.name, service) === true;
            travel(process, () => resolve(answer));
          });
        }),
    };
  }

  #cluster(process: SimProcess) {
    const [stage, site] = [this.#stage, this.#site];
    const threw = (error: unknown) => stage.violate(0, `${this.name} threw at a message: ${error}`);
    return {
      bus: new SimBus(site.bus.join(this.name), process, stage.timeline, threw),
      codec: new ReplicationWire(site.name),
      subjects: new ClusterSubjects(site.name),
      address: `${this.name}:7400`,
      random: stage.randomOf(`replica ${this.name}`),
      prober: simProber(stage.network, this.#directory, process),
    };
  }
}

/** The client's machine name stands in for the authentication of its region. */
function accept(
  plane: ControlPlane,
  connection: SimStreamConnection,
  isLocalOnly: boolean,
  onAgentLost: () => void,
) {
  if (connection.purpose === "attach") return new AttachServerEnd(plane, connection, UNOBSERVED);
  const { name } = connection.client;
  const isLocal = regionOf(name) === regionOf(connection.address);
  const host: WatchHost = {
    get watches(): WatchHost["watches"] {
      if (isLocalOnly && !isLocal) throw new MeshError("DRAINING", "the replica has moved");
      const watches: WatchService = isLocal
        ? plane.access.watches
        : plane.regions.watchesOf(regionOf(name));
      return { ...watches, open: (hello, sink) => watches.open({ name, peer: name }, hello, sink) };
    },
  };
  return new WatchServerEnd(host, connection, ({ isGoodbye }) => {
    if (isLocal && !isGoodbye) onAgentLost();
  });
}
