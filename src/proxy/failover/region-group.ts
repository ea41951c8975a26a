import type { AccessIndex } from "../../identity/core/access-index.ts";
import type { TrafficKind } from "../../routing/core/port-choice.ts";
import type { RegionRecords } from "../../shared/core/regions.ts";
import type { EndpointGroup } from "../selection/endpoint-group.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

/** This agent's view of a service of another region. */
export interface ImportState {
  readonly record: RegionRecords["Import"];
  /** Whether the region lists this agent's service among its callers. */
  readonly isAllowed: boolean;
  /** The region's access rules for this agent's service; `undefined` if no known rule limits it. */
  readonly rules: AccessIndex | undefined;
  /** The latest connection test; `undefined` before the first. */
  test?: ConnectionTest | undefined;
}

export interface ConnectionTest {
  /** Why the test reached no instance; otherwise `""`. */
  readonly problem: string;
  /** The time that a connection may need, judging by the test's duration. */
  readonly connectMs: number;
}

interface WatchedImport {
  readonly upstream: UpstreamService;
  readonly origin: string;
}

/** Offers another region's instances to the selection of a local service. */
export class RegionGroup implements EndpointGroup<UpstreamService> {
  readonly advice = "for the state of its failover, run `weir regions`";
  readonly service: UpstreamService;
  readonly skipsTcp: boolean;
  readonly #entry: WatchedImport;
  readonly #imports: ReadonlyMap<UpstreamService, ImportState>;

  constructor(
    entry: WatchedImport,
    skipsTcp: boolean,
    imports: ReadonlyMap<UpstreamService, ImportState>,
  ) {
    this.service = entry.upstream;
    this.skipsTcp = skipsTcp;
    this.#entry = entry;
    this.#imports = imports;
  }

  /** `undefined` while the region does not export the service, or a local service has the import's name. */
  get state(): ImportState | undefined {
    return this.#imports.get(this.service);
  }

  get isLoading(): boolean {
    return this.#entry.origin === "waiting";
  }

  get isReachable(): boolean {
    return !this.state?.test?.problem;
  }

  carries(traffic: TrafficKind): boolean {
    return this.state?.isAllowed === true && !(this.skipsTcp && traffic === "tcp");
  }

  admits(method: string, path: string): boolean {
    const rules = this.state?.rules;
    return rules === undefined || rules.match(rules.all, method, path) !== undefined;
  }
}
