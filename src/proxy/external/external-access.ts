import {
  type AccessIndex,
  type IndexedAccess,
  type RuleSet,
  readIndexedAccess,
} from "../../identity/core/access-index.ts";
import {
  whyNamespaceRefuses,
  whyRulesRefuse,
  whyStrictRefuses,
} from "../../identity/core/access-refusals.ts";
import { deliveredAccess } from "../../identity/core/namespace-access.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import type { DeliveredResource } from "../../shared/core/resource.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { EMPTY_INBOUND, type ServiceTraffic } from "../../telemetry/core/traffic-report.ts";

const WARNING_INTERVAL_MS = 10_000;

export interface ExternalAccessDependencies {
  readonly clock: Clock;
  readonly log: Log;
  /** Returns this program's SPIFFE ID, or else its service as `NAMESPACE/SERVICE`, or else `""`. */
  readonly callerId?: () => string;
}

interface Refusal {
  readonly refusal: string;
  readonly isAudit?: boolean | undefined;
}

/** Enforces an external service's access rules in the caller, because no agent runs in front of its endpoints. */
export class ExternalAccess {
  readonly #service: ServiceKey;
  readonly #deps: ExternalAccessDependencies;
  readonly #spec: IndexedAccess | undefined;
  readonly #boundary: IndexedAccess | undefined;
  readonly #isDefault: boolean;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #counts = { allowed: 0, refused: 0, audited: 0 };

  constructor(
    service: ServiceKey,
    resources: readonly DeliveredResource[] | undefined,
    deps: ExternalAccessDependencies,
  ) {
    const { ofService, ofNamespace, isDefault } = deliveredAccess(resources);
    this.#service = service;
    this.#deps = deps;
    this.#isDefault = isDefault;
    this.#spec = readIndexedAccess(ofService);
    this.#boundary = readIndexedAccess(ofNamespace);
  }

  /**
   * @param target the path with its query; `""` for a TCP connection
   * @returns the target to send, which is normalised if a rule with paths has matched
   */
  admit(method: string, target: string, isGrpc = false): string | Refusal {
    const verdict = this.#judge(method, target, isGrpc);
    this.#counts[typeof verdict === "string" || verdict.isAudit ? "allowed" : "refused"] += 1;
    if (typeof verdict === "string") return verdict;
    if (verdict.isAudit) this.#counts.audited += 1;
    const { clock, log } = this.#deps;
    if (clock.nowMs() - this.#warnedAtMs >= WARNING_INTERVAL_MS) {
      this.#warnedAtMs = clock.nowMs();
      const message = verdict.isAudit
        ? "a call would be refused without audit mode"
        : "a call was refused";
      log.warn({ service: this.#service, why: verdict.refusal }, message);
    }
    return verdict.isAudit ? target : verdict;
  }

  /** Returns and resets the counts for `weir access`. @param isConnected lists a caller that has only open connections */
  take(isConnected: boolean): ServiceTraffic[] {
    const counts = this.#counts;
    if (counts.allowed + counts.refused === 0 && !isConnected) return [];
    this.#counts = { allowed: 0, refused: 0, audited: 0 };
    const callers = [{ id: this.#deps.callerId?.() ?? "", address: "", ...counts }];
    return [{ ...splitServiceKey(this.#service), ...EMPTY_INBOUND, callers }];
  }

  /** Whether this program may send nothing at all, so that its open connections must close. */
  refusesAll(isTcp: boolean): boolean {
    const verdict = this.#judge("", isTcp ? "" : undefined);
    return typeof verdict !== "string" && verdict.isAudit !== true;
  }

  /** @param target `undefined` stands for any request */
  #judge(method: string, target: string | undefined, isGrpc = false): string | Refusal {
    const [service, spec, boundary] = [this.#service, this.#spec, this.#boundary];
    if (spec === undefined || boundary === undefined)
      return { refusal: `this release cannot read the access rules of ${service}; upgrade it` };
    const id = this.#deps.callerId?.() ?? "";
    const request = { service, id, address: "this machine", method, target: target ?? "", isGrpc };
    const isAnonymous = !id.startsWith("spiffe:");
    if (isAnonymous && spec.mode === "strict") return { refusal: whyStrictRefuses(request, true) };
    const ownRules = (index: AccessIndex): RuleSet =>
      index.rulesFor(id, service) | (isAnonymous ? index.rulesFor("", service) : 0n);
    if (boundary.allow !== undefined && ownRules(boundary.allow) === 0n)
      return { refusal: whyNamespaceRefuses(request) };
    if (spec.allow === undefined) return request.target;
    const own = ownRules(spec.allow);
    if (target === undefined && own !== 0n) return request.target;
    return (
      spec.allow.match(own, method, request.target) ?? {
        refusal: whyRulesRefuse(request, own, this.#isDefault),
        isAudit: spec.audit,
      }
    );
  }
}
