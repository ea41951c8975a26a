import type { Socket } from "node:net";
import { createRefusalLogger } from "../../../proxy/tcp/tcp-listener.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import { type Listener, listen } from "../../../shared/listener/listen.ts";
import type { Log } from "../../../shared/log/log.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { AddressHolder } from "./core/projects.ts";
import type { HostNetwork } from "./io/host-network.ts";

/** The connections of an unused listener continue, because their requests may go to other instances. */
const RETIRED_GRACE_MS = 86_400_000;

export interface CalledAddress {
  readonly address: string;
  readonly port: number;
}

export interface ContainerAddressOptions {
  readonly gateway: string;
  readonly log: Log;
  readonly network: HostNetwork;
  holders(): Iterable<AddressHolder>;
  accept(socket: Socket, called: CalledAddress, refused: (why: string) => void): void;
}

/** Accepts the connections to the containers' own addresses, which Docker gives out when a client does not ask the agent. */
export class ContainerAddresses {
  /** Why the last review has failed. */
  problem: string | undefined;
  readonly #options: ContainerAddressOptions;
  /** By `ADDRESS:PORT`. Node cannot read a redirected connection's original destination, so the listener implies it. */
  readonly #listeners = new Map<string, CalledAddress & { readonly listener: Listener }>();
  readonly #work = new SerialQueue();
  #isStopped = false;

  constructor(options: ContainerAddressOptions) {
    this.#options = options;
  }

  /** Opens and closes listeners to match the holders. Never rejects. */
  review(): Promise<void> {
    return this.#work.run(async () => {
      if (!this.#isStopped) this.problem = await this.#apply().then(() => undefined, errorMessage);
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#work.run(() =>
      Promise.all(Array.from(this.#listeners.values(), ({ listener }) => listener.stop())),
    );
  }

  async #apply(): Promise<void> {
    const { holders, network } = this.#options;
    const wanted = new Map<string, CalledAddress>();
    for (const {
      container: { address },
      membership,
    } of holders())
      for (const { port } of membership?.local?.instance.ports ?? [])
        wanted.set(`${address}:${port}`, { address, port });
    for (const [key, called] of wanted)
      if (!this.#listeners.has(key))
        this.#listeners.set(key, { ...called, listener: await this.#listen(key, called) });
    const unused = [...this.#listeners].filter(([key]) => !wanted.has(key));
    const used = [...this.#listeners].filter(([key]) => wanted.has(key));
    await network.redirect(
      "containers",
      used.map(([, { address, port, listener }]) => ({ address, port, listen: listener.bound })),
    );
    for (const [key, { listener }] of unused) {
      this.#listeners.delete(key);
      void listener.stop(RETIRED_GRACE_MS);
    }
  }

  #listen(key: string, called: CalledAddress): Promise<Listener> {
    const { gateway, log, accept } = this.#options;
    const refused = createRefusalLogger(log, called.address, key);
    return listen(`${gateway}:0`, { name: `calls to ${key}`, flag: "--docker" }, (socket) =>
      accept(socket, called, refused),
    );
  }
}
