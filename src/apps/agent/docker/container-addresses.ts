import type { Socket } from "node:net";
import type { DataPlane } from "../../../proxy/data-plane.ts";
import { createRefusalLogger } from "../../../proxy/tcp/tcp-listener.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { type Listener, listen } from "../../../shared/listener/listen.ts";
import type { Log } from "../../../shared/log/log.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { ServicePortManager } from "../application/service-ports.ts";
import type { Redirect } from "./core/bridge-rules.ts";
import type { AddressHolder } from "./core/projects.ts";
import type { HostNetwork } from "./io/host-network.ts";

/** The connections of an unused listener continue, because their requests may go to other instances. */
const RETIRED_GRACE_MS = 86_400_000;

export interface CalledAddress {
  readonly address: string;
  readonly port: number;
}

interface WantedListener extends CalledAddress {
  /** The service of the address's latest holder, if the port is a TCP port. */
  readonly tcpService: ServiceKey | undefined;
}

type OpenListener = Redirect & Pick<Listener, "stop">;

export interface ContainerAddressOptions {
  readonly gateway: string;
  readonly log: Log;
  readonly network: HostNetwork;
  readonly plane: DataPlane;
  readonly servicePorts: ServicePortManager;
  /** Returns the holders of all addresses, the latest first. */
  holders(): readonly AddressHolder[];
  accept(socket: Socket, called: CalledAddress, refused: (why: string) => void): void;
}

/** Accepts the connections to the containers' own addresses, which Docker gives out when a client does not ask the agent. */
export class ContainerAddresses {
  /** Why the last review has failed. */
  problem: string | undefined;
  readonly #options: ContainerAddressOptions;
  /** Node cannot read a redirected connection's original destination, so the listener implies it. */
  readonly #listeners = new Map<string, OpenListener>();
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
      Promise.all(Array.from(this.#listeners.values(), ({ stop }) => stop())),
    );
  }

  async #apply(): Promise<void> {
    const { holders, network } = this.#options;
    const wanted = new Map(listenersFor(holders()).map((one) => [JSON.stringify(one), one]));
    for (const [key, one] of wanted)
      if (!this.#listeners.has(key)) this.#listeners.set(key, await this.#listen(one));
    const used = [...this.#listeners].flatMap(([key, one]) => (wanted.has(key) ? one : []));
    await network.redirect("containers", used);
    for (const [key, { stop }] of this.#listeners) {
      if (wanted.has(key)) continue;
      this.#listeners.delete(key);
      void stop(RETIRED_GRACE_MS);
    }
  }

  async #listen({ address, port, tcpService }: WantedListener): Promise<OpenListener> {
    const { gateway, log, accept } = this.#options;
    const refused = createRefusalLogger(log, address, `${address}:${port}`);
    const options = { name: `calls to ${address}:${port}`, flag: "--docker" };
    const listener = await listen(`${gateway}:0`, options, (socket) =>
      accept(socket, { address, port }, refused),
    );
    const unfollow = tcpService ? this.#refuseWhileDown(listener, tcpService) : undefined;
    const stop = (graceMs?: number): Promise<void> => {
      unfollow?.();
      return listener.stop(graceMs);
    };
    return { address, port, listen: listener.bound, stop };
  }

  /** @returns a function that ends the updates */
  #refuseWhileDown({ bound, setAccepting }: Listener, key: ServiceKey): () => void {
    const { plane, servicePorts } = this.#options;
    const { namespace, service } = splitServiceKey(key);
    const entry = plane.table.subscribe(namespace, service);
    // A follower keeps the subscription from expiring.
    const release = entry && plane.table.follow(entry, () => undefined);
    const unfollow = servicePorts.follow({
      address: bound,
      service: key,
      destination: {},
      isTcp: true,
      waitsForEndpoints: false,
      setAccepting,
    });
    return () => {
      unfollow();
      release?.();
    };
  }
}

function listenersFor(holders: readonly AddressHolder[]): WantedListener[] {
  const wanted = new Map<string, WantedListener>();
  for (const {
    container: { address },
    membership,
  } of holders.toReversed())
    for (const { port, protocol } of membership?.local?.instance.ports ?? []) {
      const tcpService = protocol === "tcp" ? membership?.service : undefined;
      wanted.set(`${address}:${port}`, { address, port, tcpService });
    }
  return [...wanted.values()];
}
