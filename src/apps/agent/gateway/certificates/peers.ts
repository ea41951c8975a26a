import type { GatewayNotes } from "../../../../core/model/gateway-report.ts";
import type { Situation } from "./core/turns.ts";
import { type Note, type Peer, peerOf } from "./note.ts";
import type { Challenge } from "./ports/acme.ts";
import type { Site, SiteDependencies } from "./site.ts";

/** Of one note, in characters: a third of its limit, or some twenty certificates. */
const MAX_PARCELS_SIZE = 80_000;

/** The other gateways of a Route, as of the last round. */
export class Peers {
  readonly #runId: string;
  readonly #deps: SiteDependencies;
  #all: readonly Peer[] = [];
  #byHost = new Map<string, Situation["others"]>();
  /** By run: hosts whose certificate from there was unusable. No gateway waits for those. */
  readonly #refused = new Map<string, Map<string, number>>();
  /** Monotonic; `undefined` while all are known. */
  #unsureSinceMs: number | undefined;

  constructor(runId: string, deps: SiteDependencies) {
    [this.#runId, this.#deps] = [runId, deps];
    this.#unsureSinceMs = deps.clock.nowMs();
  }

  get unsureForMs(): number | undefined {
    return this.#unsureSinceMs === undefined
      ? undefined
      : this.#deps.clock.nowMs() - this.#unsureSinceMs;
  }

  /** Also of those with another authority, since its requests reach every gateway. */
  get challenges(): Challenge[] {
    return this.#all.flatMap(({ challenges }) => challenges);
  }

  allServe(token: string): boolean {
    return this.#all.every(({ serves }) => serves.includes(token));
  }

  /** What those with the same authority say. */
  of(host: string): Situation["others"] {
    return this.#byHost.get(host) ?? [];
  }

  /** Takes their notes, and the certificates that they sent. @param answer `undefined` without a control plane */
  heard(answer: GatewayNotes | undefined, sites: ReadonlyMap<string, Site>): void {
    if (answer?.complete) this.#unsureSinceMs = undefined;
    else this.#unsureSinceMs ??= this.#deps.clock.nowMs();
    // Their orders go on, so their challenges stay; their claims and waits would never end.
    if (answer !== undefined) this.#all = answer.notes.flatMap((note) => peerOf(note) ?? []);
    const alike = answer === undefined ? [] : this.#alike();
    for (const runId of this.#refused.keys())
      if (!alike.some((peer) => peer.runId === runId)) this.#refused.delete(runId);
    for (const peer of alike) this.#receive(peer, sites);
    const said = alike.flatMap(({ runId, hosts }) =>
      hosts.map((one) => {
        const isRefused = this.#refused.get(runId)?.get(one.host) === one.validFromMs;
        return { ...one, runId, ...(isRefused && { validFromMs: 0 }) };
      }),
    );
    this.#byHost = Map.groupBy(said, ({ host }) => host);
  }

  /** The certificates that others lack. */
  parcels(sites: ReadonlyMap<string, Site>): Note["parcels"] {
    const lacking = this.#alike().flatMap((peer) =>
      peer.hosts.flatMap(({ host, validFromMs }) => {
        const { pair, ownLife } = sites.get(host) ?? {};
        return pair && ownLife && ownLife.validFromMs > validFromMs ? { peer, host, pair } : [];
      }),
    );
    // Each second begins elsewhere, so that one gateway which takes nothing holds up no other.
    const first = Math.floor(this.#deps.clock.nowMs() / 1_000) % Math.max(1, lacking.length);
    const parcels: Note["parcels"] = [];
    let size = 0;
    for (const { peer, host, pair } of [...lacking.slice(first), ...lacking.slice(0, first)]) {
      const sealed = this.#deps.keys.seal(pair, peer.publicKey);
      if (sealed === undefined) continue;
      size += sealed.length + host.length;
      if (size > MAX_PARCELS_SIZE) break;
      parcels.push({ to: peer.runId, host, sealed });
    }
    return parcels;
  }

  #alike(): Peer[] {
    return this.#all.filter(({ directory }) => directory === this.#deps.directory);
  }

  #receive({ runId, parcels, hosts }: Peer, sites: ReadonlyMap<string, Site>): void {
    for (const { host, sealed } of parcels.filter(({ to }) => to === this.#runId)) {
      const site = sites.get(host);
      const offeredMs = hosts.find((one) => one.host === host)?.validFromMs ?? 0;
      const refused = this.#refused.get(runId) ?? new Map<string, number>();
      const isNews =
        offeredMs > (site?.ownLife?.validFromMs ?? 0) && refused.get(host) !== offeredMs;
      if (site === undefined || !isNews) continue;
      this.#take(site, sealed);
      if (site.ownLife?.validFromMs !== offeredMs)
        this.#refused.set(runId, refused.set(host, offeredMs));
    }
  }

  #take(site: Site, sealed: string): void {
    const { keys, log } = this.#deps;
    const { host } = site;
    const pair = keys.open(sealed);
    const problem = pair === undefined ? "it cannot be decrypted" : site.take(pair);
    if (problem === undefined) log.info({ host }, "a certificate came from another gateway");
    else log.warn({ host, problem }, "the certificate of another gateway cannot be used");
  }
}
