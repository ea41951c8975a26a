import { setTimeout as delay } from "node:timers/promises";
import type { Random } from "../../../src/core/model/random.ts";
import { type Instance, startInstance } from "./instance.ts";
import { type Mesh, SERVICES } from "./mesh.ts";
import { pick, ZONES } from "./schedule.ts";

/** Two processes of one id run side by side for that long, at most. */
const OVERLAP_MS = 30_000;

type Strategy = "new-id" | "same-id-beside" | "same-id-after-leave" | "same-id-after-crash";

const RESTARTS = ["same-id-after-leave", "same-id-after-crash"] as const;

/** The id of a Nacos instance is its address, which no two processes of a run share. */
const STRATEGIES: Readonly<Record<string, readonly Strategy[]>> = {
  orders: ["new-id"],
  ledger: ["same-id-beside", "same-id-beside", ...RESTARTS],
  stock: ["new-id"],
};

/** The instances of one service, and their replacement. */
export class Deployment {
  readonly #mesh: Mesh;
  readonly #service: string;
  readonly #random: Random;
  /** Those that deploys replace, the oldest first. */
  readonly #rolling: Instance[] = [];
  #ids = 0;

  constructor(mesh: Mesh, service: string, random: Random) {
    this.#mesh = mesh;
    this.#service = service;
    this.#random = random;
  }

  /** Two with agents, which are all replaced. Other services also have one at each replica that stays. */
  async start(): Promise<void> {
    const way = SERVICES[this.#service];
    const staying = (way === "agent" ? [] : ZONES).map((zone) => {
      const placement = { service: this.#service, id: this.#newId(), zone };
      return startInstance(this.#mesh, { ...placement, isPinned: way === "consul-ttl" });
    });
    await Promise.all(staying);
    for (let count = way === "agent" ? 2 : 1; count > 0; count--) await this.#add(this.#newId());
  }

  /** Replaces the oldest instance. A new one that does not become ready holds the deploy up. */
  async deploy(): Promise<void> {
    const old = this.#rolling.shift();
    if (old === undefined) return;
    const strategy = pick(this.#random, STRATEGIES[this.#service] ?? ["new-id", ...RESTARTS]);
    const overlapMs = this.#random() ** 2 * OVERLAP_MS;
    if (strategy === "new-id") {
      if (await this.#add(this.#newId())) await old.stop("leave");
    } else if (strategy === "same-id-beside") {
      if (!(await this.#add(old.record.id))) return;
      await delay(overlapMs);
      await old.stop("leave");
    } else {
      await old.stop(strategy === "same-id-after-leave" ? "leave" : "crash");
      await this.#add(old.registrar.isInDoubt ? this.#newId() : old.record.id);
    }
  }

  async #add(id: string): Promise<boolean> {
    const zone = pick(this.#random, ZONES);
    const instance = await startInstance(this.#mesh, {
      service: this.#service,
      id,
      zone,
      isPinned: false,
    });
    this.#rolling.push(instance);
    return instance.ready();
  }

  #newId(): string {
    return `${this.#service}-${++this.#ids}`;
  }
}
