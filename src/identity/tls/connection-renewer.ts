import type { TLSSocket } from "node:tls";
import { renewalDueAtMs } from "../core/renewal-time.ts";
import type { MeshIdentity, Svid } from "../mesh-identity.ts";
import type { MeshConnection } from "./connection-lifetimes.ts";
import {
  channelBindingOf,
  isRenewalConnection,
  MAX_CHANNEL_BINDINGS,
  requestRenewal,
} from "./renewal-protocol.ts";
import type { VerifiedPeer } from "./verified-peer.ts";

/** Starts a renewal handshake with the port of an open connection. @param verified receives the certificates of that handshake */
export type RenewalDialer = (
  host: string,
  port: number,
  verified: (own: Svid, peer: VerifiedPeer) => void,
) => TLSSocket;

interface Renewal {
  readonly connection: MeshConnection;
  readonly redial: RenewalDialer;
  triedAtMs: number;
  failures: number;
  /** Set if the peer lacks the protocol, as Envoy does. Renewal is not retried, as the peer would forward it to its application. */
  isUnsupported?: boolean;
}

/** Renews the certificates of this process's outgoing connections, with one handshake per port of an instance. */
export class ConnectionRenewer {
  readonly #identity: MeshIdentity;
  readonly #renewals = new WeakMap<MeshConnection, Renewal>();
  readonly #pending = new Set<string>();

  constructor(identity: MeshIdentity) {
    this.#identity = identity;
  }

  add(connection: MeshConnection, redial: RenewalDialer): void {
    this.#renewals.set(connection, { connection, redial, triedAtMs: Date.now(), failures: 0 });
  }

  /**
   * Renews the connections that are due.
   * @param lasting the connections that are still open although they were asked to close, such as tunnels and streams
   */
  renewDue(lasting: readonly MeshConnection[]): void {
    const nowMs = Date.now();
    const due = lasting
      .flatMap((one) => this.#renewals.get(one) ?? [])
      .filter((one) => !one.isUnsupported && this.#isDue(one, nowMs));
    const byPort = Map.groupBy(
      due,
      ({ connection: { socket, peer, region, relayName } }) =>
        `${socket.remoteAddress} ${socket.remotePort} ${peer?.identity.id} ${region} ${relayName}`,
    );
    for (const [port, renewals] of byPort) {
      if (this.#pending.has(port)) continue;
      this.#pending.add(port);
      // A failed renewal is retried. If no retry succeeds, the connection closes when its certificate expires.
      void renew(renewals.slice(0, MAX_CHANNEL_BINDINGS), nowMs)
        .catch(() => undefined)
        .then(() => this.#pending.delete(port));
    }
  }

  #isDue(
    { connection: { own, peer, region }, triedAtMs, failures }: Renewal,
    nowMs: number,
  ): boolean {
    if (peer === undefined) return false;
    return (
      nowMs >=
      renewalDueAtMs({
        triedAtMs,
        failures,
        expiresAtMs: Math.min(own.expiresAtMs, peer.identity.expiresAtMs),
        isOwnRenewed: !this.#identity.svids().includes(own),
        isPeerDistrusted: peer.whyDistrusted(this.#identity.trust(), nowMs, region) !== undefined,
      })
    );
  }
}

async function renew(renewals: readonly Renewal[], nowMs: number): Promise<void> {
  const byBinding = new Map<string, Renewal>();
  for (const renewal of renewals) {
    renewal.triedAtMs = nowMs;
    renewal.failures += 1;
    const binding = channelBindingOf(renewal.connection.socket);
    if (binding !== undefined) byBinding.set(binding, renewal);
  }
  const [first] = byBinding.values();
  const { remoteAddress, remotePort = 0 } = first?.connection.socket ?? {};
  if (first === undefined || remoteAddress === undefined) return;
  let shown: { readonly own: Svid; readonly peer: VerifiedPeer } | undefined;
  const socket = first.redial(remoteAddress, remotePort, (own, peer) => {
    shown = { own, peer };
  });
  socket.once("secureConnect", () => {
    for (const renewal of renewals) renewal.isUnsupported = !isRenewalConnection(socket);
  });
  for (const binding of await requestRenewal(socket.unref(), [...byBinding.keys()])) {
    const renewal = byBinding.get(binding);
    if (renewal === undefined || !shown?.peer.hasSameHolderAs(renewal.connection.peer)) continue;
    renewal.failures = 0;
    renewal.connection.own = shown.own;
    renewal.connection.peer = shown.peer;
  }
}
