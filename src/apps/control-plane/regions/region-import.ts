import type { ConnectionChange } from "../../../client/connection-loop.ts";
import { EndpointWatch } from "../../../client/endpoint-watch.ts";
import type { AgentSnapshotStore } from "../../../client/last-known-good.ts";
import { ReplicaList } from "../../../client/replica-list.ts";
import type { WatchSource } from "../../../client/watch-source.ts";
import type { EndpointChange } from "../../../discovery/core/apply-result.ts";
import { UNKNOWN_LAST_VERSION } from "../../../discovery/core/retired-registrations.ts";
import { reversibleRemoval, type ServiceCopies } from "../../../discovery/service-copies.ts";
import type { Endpoint, EndpointRemoval } from "../../../shared/core/endpoint.ts";
import { NO_LOCALITY } from "../../../shared/core/instance.ts";
import { isLoopback } from "../../../shared/core/loopback.ts";
import { isInstanceId, type ServiceKey } from "../../../shared/core/names.ts";
import type { Random } from "../../../shared/core/random.ts";
import { importKey } from "../../../shared/core/regions.ts";
import { endpointViolations } from "../../../shared/core/validate-instance.ts";
import { VersionVector } from "../../../shared/core/version-vector.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { NameResolver } from "../../../shared/network/name-resolver.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { RetriedSave } from "../../../shared/timing/retried-save.ts";
import { isIp } from "../../../shared/wire/instance.ts";
import { isHostAllowedByDefault } from "../rights/addresses.ts";
import { isExportable } from "./core/exported-endpoints.ts";
import { END_OF_LIST, type ForeignService, ImportCache } from "./import-cache.ts";

/** Opening a stream takes up to five round trips, each of which may take 1 s. */
const OPEN_TIMEOUT_MS = 6_000;

/** Together with `OPEN_TIMEOUT_MS`, this lets the lists agree within 10 s after a partition. */
const MAX_RETRY_MS = 2_000;

const SAVE_FAILED =
  "cannot save the imported services; they are lost if this replica restarts while the region is unreachable";

export interface RegionImportOptions {
  readonly name: string;
  readonly clusterId: string;
  readonly replicaId: string;
  readonly softwareVersion: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly resolver: NameResolver;
  readonly source: WatchSource;
  readonly file: AgentSnapshotStore;
  readonly published: ServiceCopies;
  /** Called when a service has appeared, has disappeared or has become current. */
  readonly onChange: () => void;
}

/** Watches the exports of one region, saves them, and publishes them under their local names. */
export class RegionImport {
  readonly clusterId: string;
  readonly #options: RegionImportOptions;
  readonly #cache: ImportCache;
  readonly #seen = new VersionVector();
  readonly #saver: RetriedSave;
  readonly #quietUntilMs: number;
  /** The reason why all or some of a service's instances are not published, by the service's name in its region. */
  readonly #omissions = new Map<ServiceKey, string>();
  #addresses: readonly string[] = [];
  #watch: EndpointWatch | undefined;
  #wasConnected: boolean | undefined;

  constructor(options: RegionImportOptions) {
    const { name: region, clock, log, file } = options;
    this.clusterId = options.clusterId;
    this.#options = options;
    this.#quietUntilMs = clock.nowMs() + MAX_RETRY_MS;
    this.#cache = new ImportCache({
      recordChanged: (service) => this.#declare(service),
      endpointsChanged: (...change) => this.#publish(...change),
      deleted: (key) => this.#withdraw(key),
      becameCurrent: options.onChange,
    });
    this.#saver = new RetriedSave(
      clock,
      () => file.save({ services: this.#cache.saved(), positions: this.#seen.list() }),
      (error) => log.warn({ region, error: error.message }, SAVE_FAILED),
      () => file.close?.(),
    );
    const saved = file.load();
    this.#cache.restore(saved?.services ?? []);
    this.#seen.merge(saved?.positions ?? [], clock.wallMs());
  }

  /** The address of the open stream; `undefined` while the region is silent. */
  get connectedAddress(): string | undefined {
    const state = this.#watch?.state;
    return state?.isConnected ? state.address : undefined;
  }

  get connectionProblem(): string {
    return this.#watch?.state.problem ?? "";
  }

  get lastHeardAtMs(): number | undefined {
    return this.#watch?.lastHeardAtMs;
  }

  get problems(): string[] {
    const { failure } = this.#saver;
    const unsaved = failure === undefined ? [] : [`${SAVE_FAILED} (${failure.message})`];
    return [...unsaved, ...this.#cache.problems, ...this.#omissions.values()];
  }

  /** @param key the service's name in its region */
  service(key: ServiceKey): ForeignService | undefined {
    return this.#cache.entry(key);
  }

  isCurrent(key: ServiceKey): boolean {
    if (this.connectedAddress === undefined) return false;
    return this.#cache.entry(key)?.isCurrent ?? this.#cache.isListed;
  }

  /** Publishes the known services, and watches the region at these addresses. */
  connect(addresses: readonly string[]): void {
    if (String(addresses) === String(this.#addresses)) return;
    const { replicaId: agentId, softwareVersion, source, resolver, clock, random } = this.#options;
    const { log } = this.#options;
    // The watch's messages address the operator of an agent, so `#onConnection` logs instead.
    const debug: Log["debug"] = (fields, message) => log.debug(fields, message);
    this.#addresses = addresses;
    this.#watch?.abandon();
    this.#watch = new EndpointWatch({
      ...{ source, resolver, clock, random },
      log: { ...log, debug, info: debug, warn: debug, error: debug },
      replicas: new ReplicaList(addresses, random, false),
      maxRetryMs: MAX_RETRY_MS,
      openTimeoutMs: OPEN_TIMEOUT_MS,
      hello: { agentId, softwareVersion, isDataPlane: false, locality: NO_LOCALITY },
      services: this.#cache,
      seen: this.#seen,
      onConnection: (change) => this.#onConnection(change),
    });
    for (const service of this.#cache.entries()) this.#declare(service);
    this.#watch.start();
  }

  stop(): Promise<void> {
    this.#watch?.abandon();
    return this.#saver.stop();
  }

  /** Withdraws all services. Resolves when the file is no longer written. */
  discard(): Promise<void> {
    for (const { key } of this.#cache.entries()) this.#withdraw(key);
    return this.stop();
  }

  #onConnection({ isConnected, address, problem }: ConnectionChange): void {
    const { name: region, clock, log } = this.#options;
    if (isConnected) {
      this.#cache.unconfirm();
      // The watch subscribes to all services after this call.
      clock.after(0, () => this.#watch?.askFor(END_OF_LIST));
    }
    // The first attempts after a join can arrive before the other region has stored the trust.
    const isEarly = this.#wasConnected === undefined && clock.nowMs() < this.#quietUntilMs;
    if (isConnected === this.#wasConnected || (!isConnected && isEarly)) return;
    this.#wasConnected = isConnected;
    if (isConnected) log.info({ region, address }, "importing the services of a region");
    else log.warn({ region, address, problem }, "cannot reach a region; its imports stay listed");
  }

  #declare(service: ForeignService): void {
    const { name, published, onChange } = this.#options;
    const key = importKey(service.key, name);
    if (key === undefined) {
      const why = `${service.key} is not imported, because its name would exceed 63 characters with the region's name; shorten one of them`;
      this.#omissions.set(service.key, why);
      return;
    }
    published.declare(key, service.defaults);
    this.#publish(service, []);
    onChange();
  }

  #publish(
    service: ForeignService,
    removals: readonly EndpointRemoval[],
    changes?: readonly EndpointChange[],
  ): void {
    const { name, published } = this.#options;
    const key = importKey(service.key, name);
    if (key === undefined) return;
    // The count of refused instances needs the whole list.
    const ids = this.#omissions.has(service.key)
      ? undefined
      : changes && [...new Set(changes.map(({ id }) => id))];
    const listed = ids?.flatMap((id) => service.set.get(id) ?? []) ?? service.set.endpoints();
    const view = published.find(key);
    const refusals = listed.map((one) =>
      view?.get(one.id) === one ? undefined : this.#whyRefused(one),
    );
    const allowed = listed.filter((_, i) => refusals[i] === undefined);
    const reasons = removals.filter(({ registrationId }) => isInstanceId(registrationId));
    const hasRemoved = published.replace(
      key,
      allowed,
      reasons,
      (one) => reversibleRemoval({ ...one, contentVersion: UNKNOWN_LAST_VERSION }),
      ids,
    );
    // After a crash, the file would list the instance until the region is reachable and has settled.
    if (hasRemoved) this.#saver.saveSoon();
    else this.#saver.saveLater();
    if (allowed.length === listed.length) this.#omissions.delete(service.key);
    else {
      const why = `${listed.length - allowed.length} of the instances of ${service.key} are not imported, because ${refusals.find(Boolean)}`;
      this.#omissions.set(service.key, why);
    }
  }

  #withdraw(service: ServiceKey): void {
    const { name, published, onChange } = this.#options;
    const key = importKey(service, name);
    if (key !== undefined) published.delete(key);
    this.#omissions.delete(service);
    this.#saver.saveSoon();
    onChange();
  }

  #whyRefused(endpoint: Endpoint): string | undefined {
    const [violation] = endpointViolations(endpoint, isIp) ?? [];
    if (violation !== undefined || !isExportable(endpoint))
      return `their field ${violation?.field ?? "metadata"} is invalid in this release; run the same release in both regions`;
    const peerHost = this.#addresses.every(isLoopback) ? "127.0.0.1" : "";
    if (isHostAllowedByDefault(endpoint.address.value, peerHost)) return undefined;
    return "loopback, link-local, metadata and multicast addresses are refused; register them with a routable address";
  }
}
