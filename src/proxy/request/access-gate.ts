import {
  AccessIndex,
  type IndexedAccess,
  type RuleSet,
  readIndexedAccess,
} from "../../identity/core/access-index.ts";
import {
  type RefusedRequest,
  whyNamespaceRefuses,
  whyRulesRefuse,
  whyStrictRefuses,
} from "../../identity/core/access-refusals.ts";
import { deliveredAccess } from "../../identity/core/namespace-access.ts";
import { whyExportRefuses } from "../../identity/core/region-access.ts";
import type { MeshIdentity } from "../../identity/mesh-identity.ts";
import type { MessageChanges } from "../../routing/core/message-changes.ts";
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import type { BackendEndpointTls } from "../../shared/core/mesh-tls.ts";
import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import { type RegionRecords, readRegionRecord } from "../../shared/core/regions.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { ANY_REQUEST, withCalledMethod } from "../../telemetry/core/called-methods.ts";
import {
  type CallerTraffic,
  EMPTY_INBOUND,
  type ServiceTraffic,
} from "../../telemetry/core/traffic-report.ts";
import type { Exchange } from "../exchange.ts";
import { REQUEST_GRACE_MS } from "../upstream/long-connections.ts";
import type { ServiceEntry } from "../upstream/service-table.ts";
import { type OpenEntry, OpenRequests, type RequestGroup } from "./open-requests.ts";
import { SERVICE_WAIT_MS } from "./request-path.ts";

/** The most callers counted individually between two reports. Further anonymous callers share one row. */
const MAX_CALLERS = 1_000;

/** The most requests that may wait for the access rules. Each holds a caller's connection or stream. */
const MAX_WAITING = 10_000;

/**
 * The minimum interval between logged rejections. They are logged because TCP callers get no reason, and audited
 * callers notice nothing.
 */
const WARNING_INTERVAL_MS = 10_000;

const NOBODY: IndexedAccess = { allow: new AccessIndex([]) };

export interface AccessGateDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly identity: MeshIdentity;
}

export interface AdmittedRequest extends OpenEntry<AdmittedRequest> {
  /** The path and query to send to the local program. */
  target: string;
  /** The changes that the service's guards make to the request and its response. */
  changes: MessageChanges | undefined;
}

interface CallerRow extends CallerTraffic {
  allowed: number;
  refused: number;
  audited: number;
  grpcPaths: readonly string[];
  /** The cached access rules that match this caller; `undefined` after the rules change. */
  rules: RuleSet | undefined;
  /** Whether the service's namespace admits this caller; `undefined` after the rules change. */
  mayEnter: boolean | undefined;
}

/** Enforces the access rules on requests to one service's local instances, on arrival and while they are open. */
export class AccessGate {
  readonly service: ServiceKey;
  /** The service's `BackendTls`. It arrives with the access rules, so it is known before any request is admitted. */
  backendTls: BackendEndpointTls | undefined;
  /** The service's Route, if it has guards or guarded rules. It also arrives with the access rules. */
  guardedRules: ServiceRules | undefined;
  /** The service's instances, as callers see them. */
  upstream: ServiceEntry["upstream"] | undefined;
  readonly #deps: AccessGateDependencies;
  /** `undefined` until the service's record arrives. No request is admitted before then. */
  #spec: IndexedAccess | undefined;
  /** The callers that the service's namespace admits; `undefined` if the namespace is not isolated. */
  #boundary: AccessIndex | undefined;
  #isDefault = false;
  #export: RegionRecords["Export"] | undefined;
  #json: string | undefined;
  /** Keyed by identity, or by address for anonymous callers. */
  #rows = new Map<string, CallerRow>();
  readonly #open = new OpenRequests<AdmittedRequest>();
  readonly #waiting = new Set<() => void>();
  readonly #listeners = new Set<() => void>();
  #announcedRefusal: boolean | undefined;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(service: ServiceKey, deps: AccessGateDependencies) {
    this.service = service;
    this.#deps = deps;
  }

  get isReady(): boolean {
    return this.#spec !== undefined;
  }

  get enforcesRules(): boolean {
    return this.#spec?.allow !== undefined && this.#spec.audit !== true;
  }

  get isStrict(): boolean {
    return (this.#spec?.mode ?? this.#deps.identity.trust().mode) === "strict";
  }

  /** Whether strict mode, access rules, an isolated namespace or guards refuse some caller; `undefined` until `isReady`. */
  get refusesCallers(): boolean | undefined {
    if (!this.isReady) return undefined;
    return (
      this.isStrict || this.enforcesRules || (this.#boundary ?? this.guardedRules) !== undefined
    );
  }

  /** Calls `listener` whenever `refusesCallers` has changed. @returns a function that removes the listener */
  onRefusalChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Applies the service's latest access rules. Keeps the previous rules if the service has no instances. */
  update({ resources, set, upstream }: ServiceEntry): void {
    if (set.isEmpty) return;
    this.upstream = upstream;
    this.backendTls = upstream.transport.backend;
    this.guardedRules = upstream.rules?.isGuarded ? upstream.rules : undefined;
    this.#export = readRegionRecord(resources, "Export");
    const { ofService, ofNamespace, isDefault } = deliveredAccess(resources);
    const json = ofService + ofNamespace + isDefault;
    if (json === this.#json) {
      this.#announceRefusal();
      return;
    }
    this.#json = json;
    const [spec, boundary] = [readIndexedAccess(ofService), readIndexedAccess(ofNamespace)];
    if (spec === undefined || boundary === undefined) {
      const message = "this release cannot read the service's Access, and keeps the rules before";
      this.#deps.log.error({ service: this.service }, message);
      return;
    }
    this.#spec = spec;
    this.#isDefault = isDefault;
    this.#boundary = boundary.allow;
    for (const row of this.#rows.values()) {
      row.rules = undefined;
      row.mayEnter = undefined;
    }
    this.review();
    for (const resume of [...this.#waiting]) resume();
  }

  /** Calls `resume` once, when the access rules arrive or the wait times out. */
  whenReady(resume: () => void): void {
    if (this.#waiting.size >= MAX_WAITING) {
      resume();
      return;
    }
    const once = (): void => {
      cancel();
      this.#waiting.delete(once);
      resume();
    };
    const cancel = startPeerTimeout(this.#deps.clock, SERVICE_WAIT_MS, once);
    this.#waiting.add(once);
  }

  /** Checks access. Requires `isReady`. Call `ended` when an admitted request ends. */
  admit(exchange: Exchange): AdmittedRequest | { readonly refusal: string } {
    const row = this.#rowOf(exchange);
    const target = this.#judge(exchange, row);
    if (typeof target !== "string") {
      const fields = { service: this.service, why: target.refusal };
      if (!target.isAudit) {
        row.refused += 1;
        exchange.caller?.refused?.();
        this.#warn(fields, "a caller was refused");
        // The advice names resources that the caller's own cluster does not have.
        return exchange.caller?.foreign
          ? { refusal: `in the called region, ${target.refusal}` }
          : target;
      }
      row.audited += 1;
      this.#warn(fields, "a caller would be refused without audit mode");
    }
    row.allowed += 1;
    noteCall(row, exchange);
    const admitted = {
      exchange,
      target: typeof target === "string" ? target : exchange.path,
      changes: undefined,
      place: 0,
    };
    this.#open.add(admitted);
    return admitted;
  }

  ended(admitted: AdmittedRequest): void {
    this.#open.delete(admitted);
  }

  /**
   * Aborts open traffic that has lost access: tunnels immediately, and requests after a grace period. Call this method
   * every second and whenever the trust configuration changes.
   */
  review(): void {
    this.#announceRefusal();
    const nowMs = this.#deps.clock.nowMs();
    for (const [group, exchange] of this.#open.groups()) {
      const row = this.#rowOf(exchange);
      // A restarted replica learns the method of a long stream only from here.
      noteCall(row, exchange);
      const verdict = this.#judge(exchange, row);
      if (typeof verdict === "string" || verdict.isAudit) {
        group.refusedAtMs = undefined;
        continue;
      }
      group.refusedAtMs ??= nowMs;
      this.#revoke(group, verdict.refusal, nowMs - group.refusedAtMs >= REQUEST_GRACE_MS);
    }
  }

  #revoke({ members }: RequestGroup<AdmittedRequest>, why: string, isGraceOver: boolean): void {
    for (const { exchange } of [...members]) {
      const isTunnel = exchange.traffic === "tcp" || exchange.header("upgrade") !== "";
      if (!isTunnel && !isGraceOver) continue;
      this.#warn({ service: this.service, why }, "an open connection was ended");
      exchange.revoke?.(`403: ${why}.`);
    }
  }

  /** Returns and resets the counts per caller. Call `review` first to include callers with open requests. */
  take(): ServiceTraffic[] {
    const callers = Array.from(
      this.#rows.values(),
      ({ rules: _rules, mayEnter: _mayEnter, ...counts }) => counts,
    );
    if (callers.length === 0) return [];
    this.#rows = new Map();
    return [{ ...splitServiceKey(this.service), ...EMPTY_INBOUND, callers }];
  }

  #announceRefusal(): void {
    if (this.refusesCallers === this.#announcedRefusal) return;
    this.#announcedRefusal = this.refusesCallers;
    for (const listener of [...this.#listeners]) listener();
  }

  #judge(
    exchange: Exchange,
    row: CallerRow,
  ): string | { readonly refusal: string; readonly isAudit?: boolean } {
    const { caller } = exchange;
    const distrust = caller?.distrust;
    if (distrust !== undefined) return { refusal: `${this.service} refuses a caller: ${distrust}` };
    const refusal = caller?.foreign && whyExportRefuses(this.service, this.#export, caller.foreign);
    if (refusal !== undefined) return { refusal };
    const { mode, audit: isAudit = false, allow } = this.#spec ?? NOBODY;
    if (row.id === "" && this.isStrict)
      return { refusal: whyStrictRefuses(this.#described(exchange), mode !== undefined) };
    if (this.#boundary !== undefined) {
      row.mayEnter ??= this.#boundary.rulesFor(row.id, this.service) !== 0n;
      if (!row.mayEnter) return { refusal: whyNamespaceRefuses(this.#described(exchange)) };
    }
    if (allow === undefined) return exchange.path;
    row.rules ??= allow.rulesFor(row.id, this.service);
    const target = allow.match(row.rules, exchange.method, exchange.path);
    if (target !== undefined) return target;
    return {
      refusal: whyRulesRefuse(this.#described(exchange), row.rules, this.#isDefault),
      isAudit,
    };
  }

  #described({
    caller,
    clientAddress: address,
    method,
    path: target,
    traffic,
  }: Exchange): RefusedRequest {
    const id = caller?.id ?? "";
    return { service: this.service, id, address, method, target, isGrpc: traffic === "grpc" };
  }

  #rowOf({ caller, clientAddress }: Exchange): CallerRow {
    const id = caller?.foreign?.localId ?? caller?.id ?? "";
    const known = this.#rows.get(id || clientAddress);
    if (known !== undefined) return known;
    const address = id !== "" || this.#rows.size >= MAX_CALLERS ? "" : clientAddress;
    const fresh = {
      id,
      address,
      allowed: 0,
      refused: 0,
      audited: 0,
      grpcPaths: [],
      rules: undefined,
      mayEnter: undefined,
    };
    const row = this.#rows.get(id || address) ?? fresh;
    this.#rows.set(id || address, row);
    return row;
  }

  #warn(fields: { readonly service: string; readonly why: string }, message: string): void {
    const nowMs = this.#deps.clock.nowMs();
    if (nowMs - this.#warnedAtMs < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = nowMs;
    this.#deps.log.warn(fields, message);
  }
}

function noteCall(row: CallerRow, { traffic, path }: Exchange): void {
  const isListed = traffic === "grpc" && row.id !== "";
  row.grpcPaths = withCalledMethod(row.grpcPaths, isListed ? path : ANY_REQUEST);
}
