import type { TLSSocket } from "node:tls";
import type { MeshIdentity, Svid } from "../mesh-identity.ts";
import type { VerifiedPeer } from "./verified-peer.ts";

const SWEEP_MS = 1_000;

/**
 * How long before its certificate expires a connection is replaced. The margin is at most a quarter of the remaining
 * time.
 */
const EXPIRY_MARGIN_MS = 60_000;

/** How long requests may finish once a peer is distrusted. Longer than the grace period of the access rules. */
const CUT_AFTER_MS = 7_000;

export interface MeshConnection {
  readonly socket: TLSSocket;
  /** The certificate that this process presented most recently, at the handshake or in a renewal. */
  own: Svid;
  /** The certificate that the peer presented last; `undefined` if the peer was rejected at the handshake. */
  peer: VerifiedPeer | undefined;
  /** The peer's region at the handshake; `undefined` for this cluster. */
  readonly region?: string | undefined;
  /** The server name with which this process dialled through a relay. */
  readonly relayName?: string | undefined;
  /** Moves new requests to another connection. Called at most once. */
  replace(): void;
  /** Called after `replace` when the peer is no longer trusted, for clients that use a connection until it has a successor. */
  readonly distrusted?: (() => void) | undefined;
}

interface Lifetime {
  readonly replaceAtMs: number;
  isReplaced: boolean;
  cutAtMs: number;
}

/** Closes connections whose peer certificate has become invalid. TLS checks certificates only at the handshake. */
export class ConnectionLifetimes {
  readonly #identity: MeshIdentity;
  readonly #open = new Map<MeshConnection, Lifetime>();
  #stop: (() => void) | undefined;

  readonly #onLasting: ((lasting: readonly MeshConnection[]) => void) | undefined;

  /** @param onLasting called periodically with the connections that are still open after `replace` */
  constructor(identity: MeshIdentity, onLasting?: (lasting: readonly MeshConnection[]) => void) {
    this.#identity = identity;
    this.#onLasting = onLasting;
  }

  get connections(): Iterable<MeshConnection> {
    return this.#open.keys();
  }

  add(connection: MeshConnection): void {
    const { socket, own, peer } = connection;
    if (socket.destroyed) return;
    const endMs = Math.min(own.expiresAtMs, peer?.identity.expiresAtMs ?? 0);
    const replaceAtMs = endMs - Math.min(EXPIRY_MARGIN_MS, (endMs - Date.now()) / 4);
    this.#open.set(connection, { replaceAtMs, isReplaced: false, cutAtMs: Infinity });
    this.#stop ??= this.#start();
    socket.once("close", () => {
      this.#open.delete(connection);
      if (this.#open.size > 0) return;
      this.#stop?.();
      this.#stop = undefined;
    });
  }

  #start(): () => void {
    const timer = setInterval(() => this.#sweep(), SWEEP_MS).unref();
    const unsubscribe = this.#identity.onChange(() => this.#sweep());
    return () => {
      clearInterval(timer);
      unsubscribe();
    };
  }

  #sweep(): void {
    const nowMs = Date.now();
    const trust = this.#identity.trust();
    const svids = this.#identity.svids();
    const lasting: MeshConnection[] = [];
    for (const [connection, lifetime] of this.#open) {
      if (lifetime.isReplaced) lasting.push(connection);
      const { own, peer, region } = connection;
      const why =
        peer === undefined ? "it is not trusted" : peer.whyDistrusted(trust, nowMs, region);
      // Replace connections once our certificate is renewed, because the old root CA may be removed next.
      const isDue = why !== undefined || nowMs >= lifetime.replaceAtMs || !svids.includes(own);
      if (isDue && !lifetime.isReplaced) {
        lifetime.isReplaced = true;
        connection.replace();
      }
      if (why === undefined) lifetime.cutAtMs = Infinity;
      else cutWhenDue(connection, lifetime, why, nowMs);
    }
    this.#onLasting?.(lasting);
  }
}

function cutWhenDue(
  { socket, distrusted }: MeshConnection,
  lifetime: Lifetime,
  why: string,
  nowMs: number,
): void {
  if (lifetime.cutAtMs === Infinity) {
    lifetime.cutAtMs = nowMs + CUT_AFTER_MS;
    distrusted?.();
  }
  // Code that took over an upgraded socket may have no error listener.
  if (nowMs >= lifetime.cutAtMs) socket.on("error", () => undefined).destroy(new Error(why));
}
