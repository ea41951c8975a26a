import { DataPlane } from "../../src/proxy/data-plane.ts";
import { quietLog } from "../support/control-plane/control-plane.ts";
import { dataPlaneConfig } from "../support/mesh/data-plane-config.ts";
import { AgentCheck } from "./agent-check.ts";
import { simAttachSource } from "./attach-link.ts";
import { AgentDisk } from "./disks.ts";
import { SIM_SERVICE_KEYS, SIM_SERVICES } from "./services.ts";
import { SimProcess } from "./sim-process.ts";
import type { SimWorld } from "./sim-world.ts";
import { simWatchSource } from "./watch-link.ts";

/** An agent that sends requests to every service. Its file outlives its processes. */
export class SimAgent {
  readonly name: string;
  /** Whether the agent is an old version, which cannot parse endpoints in a newer format. */
  isOld = false;
  process: SimProcess;
  plane: DataPlane | undefined;
  check: AgentCheck | undefined;
  readonly #world: SimWorld;
  readonly #disk = new AgentDisk();

  constructor(world: SimWorld, name: string) {
    this.#world = world;
    this.name = name;
    this.process = new SimProcess(name, world.timeline, () => 0);
  }

  start(): void {
    const world = this.#world;
    const process = new SimProcess(this.name, world.timeline, () => 0);
    const check = new AgentCheck(world, this);
    this.process = process;
    this.check = check;
    const plane = new DataPlane(
      {
        id: () => this.name,
        config: dataPlaneConfig(world.addresses, SIM_SERVICES),
        routes: [],
      },
      {
        softwareVersion: "simulated",
        clock: process.clock,
        random: world.randomOf(`agent ${this.name}`),
        log: quietLog,
        newId: () => world.newId(this.name),
        watchSource: simWatchSource(world.network, process, (listener) => check.observe(listener)),
        attachSource: simAttachSource(world.network, process, (registration) => registration),
        prober: { probe: () => Promise.resolve({ ok: true, detail: "" }) },
        lastKnownGood: this.#disk.store(process, world),
        retirePool: () => undefined,
        cutPool: () => undefined,
      },
    );
    this.plane = plane;
    check.started();
    plane.start();
  }

  kill(): void {
    this.process.kill();
    this.plane = undefined;
    this.check = undefined;
    this.#world.network.died(this.process);
  }

  /** Simulates a request that lasts `takesMs`. */
  pick(what: number, takesMs: number): void {
    const { plane, process } = this;
    const key = SIM_SERVICE_KEYS[what % SIM_SERVICE_KEYS.length];
    const upstream = key && plane?.table.use(key);
    if (!upstream || !process.isRunning) return;
    const startedMs = process.clock.nowMs();
    const load = upstream.pick(startedMs, this.#world.randomOf(`requests ${this.name}`), what, []);
    if (load === undefined) return;
    this.check?.picked(key, load.endpoint);
    upstream.begin(load, startedMs);
    process.clock.after(takesMs, () =>
      upstream.end(load, "success", startedMs, process.clock.nowMs()),
    );
  }
}
