import { errorMessage } from "../../../../../shared/core/mesh-error.ts";
import { truncateText } from "../../../../../shared/core/text.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import type { NatsReplica } from "../../../identity/core/nats-members.ts";
import { type PeerReport, type PortFailure, TcpConnectError } from "../../core/peer-report.ts";
import type { PeerResponse } from "./peer-messages.ts";
import type { PeerProtocol } from "./peer-protocol.ts";

const MAX_REASON_CHARACTERS = 200;

export interface PeerChecksOptions {
  readonly peers: () => readonly NatsReplica[];
  readonly protocol: Pick<PeerProtocol, "check" | "isReplica">;
  /** Rejects if the TCP port cannot be reached. */
  readonly probe: (address: string) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

interface CheckResult {
  readonly report: PeerReport | undefined;
  readonly failures: readonly PortFailure[];
  /** The failures that the previous check also found. A single failure may only mean that the peer restarted. */
  readonly confirmed: readonly PortFailure[];
}

/** Checks the gRPC and NATS ports of all peers without using NATS, and keeps the latest results. */
export class PeerChecks {
  readonly #options: PeerChecksOptions;
  #results = new Map<string, CheckResult>();

  constructor(options: PeerChecksOptions) {
    this.#options = options;
  }

  /** Keyed by certificate holder. Peers that did not respond are omitted. */
  get reports(): Map<string, PeerReport> {
    return new Map(
      [...this.#results].flatMap(([holder, { report }]) => (report ? [[holder, report]] : [])),
    );
  }

  get unreachable(): PortFailure[] {
    return [...this.#results.values()].flatMap(({ confirmed }) => confirmed);
  }

  /** Whether every peer passed its last check and reported no problem. */
  get areAllHealthy(): boolean {
    return this.#options.peers().every(({ holder }) => {
      const { report, failures } = this.#results.get(holder) ?? {};
      return (
        failures?.length === 0 &&
        report?.unreachable.length === 0 &&
        !report.fault &&
        !report.natsReason
      );
    });
  }

  /** Calls must not overlap. */
  async checkAll(): Promise<void> {
    const checks = this.#options
      .peers()
      .map(async (peer) => [peer.holder, await this.#check(peer)] as const);
    this.#results = new Map(await Promise.all(checks));
  }

  /** Resolves when one peer has reached this process at the address. Otherwise, rejects with the reason for each peer. */
  async verifyAddress(address: string): Promise<void> {
    const attempts = this.#options.peers().map(async (peer) => {
      const response = await this.#ask(peer, address).catch((error: unknown) => {
        throw new Error(`${peer.replicaId} is unreachable: ${reasonOf(error)}`);
      });
      if (response.addressFailure !== "")
        throw new Error(`${peer.replicaId} cannot reach ${address}: ${response.addressFailure}`);
    });
    await Promise.any(attempts).catch(({ errors }: AggregateError) => {
      throw new Error(errors.map(errorMessage).join("; "));
    });
  }

  async #ask({ holder, nats }: NatsReplica, verifyAddress?: string): Promise<PeerResponse> {
    const { protocol } = this.#options;
    const response = await protocol.check(nats.address, verifyAddress);
    if (response.sender.holder !== holder || !protocol.isReplica(response.sender))
      throw new Error("another server responds there");
    if (response.report === undefined) throw new Error("it does not know the checking replica");
    return response;
  }

  async #check(peer: NatsReplica): Promise<CheckResult> {
    const { probe, clock, log } = this.#options;
    const { holder, replicaId, nats } = peer;
    const failures: PortFailure[] = [];
    const failedAt =
      (address: string) =>
      (error: unknown): undefined => {
        failures.push({
          holder,
          address,
          reason: reasonOf(error),
          isPortOpen: !(error instanceof TcpConnectError),
        });
      };
    const report = await this.#ask(peer).then(
      (response) => response.report,
      failedAt(nats.address),
    );
    const clockOffsetMs = report?.wallMs && report.wallMs - clock.wallMs();
    await Promise.all(
      (report?.openPorts ?? []).map((address) => probe(address).catch(failedAt(address))),
    );
    const previous = this.#results.get(holder);
    const confirmed = failures.filter(({ address }) =>
      previous?.failures.some((one) => one.address === address),
    );
    for (const { address, reason } of confirmed) {
      if (!previous?.confirmed.some((one) => one.address === address))
        log.warn({ replicaId, address }, `a port of another replica is unreachable: ${reason}`);
    }
    return { report: report && { ...report, clockOffsetMs }, failures, confirmed };
  }
}

function reasonOf(error: unknown): string {
  return truncateText(errorMessage(error), MAX_REASON_CHARACTERS);
}
