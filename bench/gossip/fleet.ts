/** The instances of the gossip benchmark, which belong to Attach sessions. */
import { setTimeout as delay } from "node:timers/promises";
import { credentials } from "@grpc/grpc-js";
import { Health, Instance } from "../../src/gen/weir/v1/types.ts";
import { openSession, type Session } from "../register/session.ts";

const SESSIONS_PER_REPLICA = 10;
const INSTANCES_PER_SERVICE = 20;

/** An instance with three labels, whose address is on this machine because replicas may probe it. */
export function fleetInstance(
  n: number,
  service = `s${Math.floor(n / INSTANCES_PER_SERVICE)}`,
): Instance {
  const ip = `127.${1 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}`;
  return {
    ...Instance.decode(new Uint8Array()),
    service,
    id: `i-${n}`,
    registrationId: `run-${n}`,
    generation: 1n,
    address: { target: { $case: "ip", value: ip } },
    ports: [{ name: "", port: 9, protocol: 0 }],
    health: Health.HEALTH_HEALTHY,
    metadata: new Map([
      ["version", "1.4.2"],
      ["team", "payments"],
      ["host", `node-${n % 500}`],
    ]),
    lease: { seconds: 300n, nanos: 0 },
  };
}

export class Fleet {
  size = 0;
  readonly #members: { session: Session; held: Instance[]; busy: Promise<unknown> }[] = [];
  readonly #closes: (() => unknown)[] = [];
  #madeCount = 0;
  #turn = 0;

  static async open(addresses: readonly string[]): Promise<Fleet> {
    const fleet = new Fleet();
    const owner = { onClose: (close: () => unknown) => void fleet.#closes.push(close) };
    for (let i = 0; i < SESSIONS_PER_REPLICA; i++)
      for (const address of addresses) {
        const session = await openSession(owner, address, credentials.createInsecure());
        fleet.#members.push({ session, held: [], busy: Promise.resolve() });
      }
    return fleet;
  }

  /** Registers instances in all sessions at once, until the fleet has this size. */
  async grow(size: number, perService = INSTANCES_PER_SERVICE): Promise<void> {
    const next = (n: number): Instance => fleetInstance(n, `s${Math.floor(n / perService)}`);
    const added = Array.from({ length: size - this.size }, () => next(this.#madeCount++));
    this.size = size;
    await Promise.all(
      this.#members.map((member, index, { length }) => {
        const own = added.filter((_, n) => n % length === index);
        member.held = [...member.held, ...own];
        return member.session.register(own);
      }),
    );
  }

  /** Replaces the oldest instances one by one, at a steady rate. */
  async churn(count: number, perSecond: number): Promise<void> {
    const startMs = performance.now();
    for (let n = 0; n < count; n++) {
      await delay(Math.max(0, startMs + (1_000 * n) / perSecond - performance.now()));
      const member = this.#members[this.#turn++ % this.#members.length];
      const old = member?.held.shift();
      if (member === undefined || old === undefined) throw new Error("the fleet is empty");
      const next = fleetInstance(this.#madeCount++, old.service);
      member.held.push(next);
      member.busy = member.busy.then(async () => {
        await member.session.register([next]);
        await member.session.deregister(old);
      });
    }
    await Promise.all(this.#members.map(({ busy }) => busy));
  }

  /** Moves the sessions of one replica to the others. */
  async leave(index: number): Promise<void> {
    for (const [n, member] of this.#members.entries()) {
      if (n % 3 !== index) continue;
      const other = this.#members[n - 1 - (n % 2)];
      await other?.session.register(member.held.map((one) => ({ ...one, generation: 2n })));
    }
  }

  close(): void {
    for (const close of this.#closes) close();
  }
}
