import type { InstanceRecord } from "../../../registry/core/record.ts";
import { hostOf } from "../../../shared/core/host-port.ts";
import type { Address } from "../../../shared/core/instance.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { serviceSpiffeId } from "../../../shared/core/spiffe-id.ts";
import type { ClusterTrust } from "../../../shared/core/trust.ts";
import type { PermissionVerb, Principal } from "../../../shared/listener/authorizer.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { isHostAllowedByDefault } from "./addresses.ts";
import { AuditLog } from "./audit-log.ts";
import {
  formatGrantTarget,
  NOT_INITIALISED,
  refusalText,
  unidentifiedCallerText,
} from "./core/refusal-text.ts";
import type { PermissionRequest, RightsSpec } from "./core/rulebook.ts";
import { type UnidentifiedCall, UnidentifiedCalls } from "./core/unidentified-calls.ts";
import { type CallerProfile, RulesInForce } from "./rules-in-force.ts";
import { QuotaUsage, quotaExceededError } from "./usage.ts";

/** Open streams are authorized again within this time after a change of mode or rules. */
const REVIEW_MS = 500;

/** Allowed calls with these verbs are audited. Registrations are recorded in the event log instead. */
const AUDITED: readonly string[] = ["drain", "policy", "admin", "identity"];

const CONNECT: PermissionRequest = { verb: "connect", namespace: "*", service: "*" };

const PERMISSIVE = "permissive mode";

export interface RightsOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** Returns `undefined` in an uninitialised cluster, where every verb except `identity` is allowed. */
  readonly trust?: () => ClusterTrust | undefined;
  readonly controllers?: readonly string[];
}

/** An open stream, whose authorization must be checked again when the rules change. */
export interface AuthorizedStream {
  readonly caller: Principal;
  /** Repeats all of the stream's permission checks. @returns false if any result has changed */
  isUnchanged(): boolean;
  /** @param error omitted when the caller may reconnect */
  end(error?: MeshError): void;
}

/** Authorizes callers by security mode, role and `Rights` resources. The `check*` methods throw MeshError. */
export class Rights {
  readonly usage = new QuotaUsage();
  readonly audit: AuditLog;
  readonly #unidentified = new UnidentifiedCalls();
  readonly #options: RightsOptions;
  readonly #specs = new Map<string, RightsSpec>();
  readonly #streams = new Set<AuthorizedStream>();
  /** The principals already counted against the request rate. Each call or stream has its own principal. */
  readonly #charged = new WeakSet<Principal>();
  #rules: RulesInForce | undefined;
  #reviewed: RulesInForce | undefined;
  #isReviewing = false;

  constructor(options: RightsOptions) {
    this.#options = options;
    this.audit = new AuditLog(options.log, options.clock);
  }

  get rules(): RulesInForce | undefined {
    const trust = this.#options.trust?.();
    if (trust === undefined) return undefined;
    if (this.#rules?.mode !== trust.mode || this.#rules.trustDomain !== trust.trustDomain)
      this.#rules = new RulesInForce(trust, this.#specs, this.#options.controllers);
    return this.#rules;
  }

  get unidentifiedCount(): number {
    return this.#unidentified.total;
  }

  /** @param spec `undefined` when the resource was deleted */
  configure(name: string, spec: RightsSpec | undefined): void {
    if (spec === undefined) this.#specs.delete(name);
    else this.#specs.set(name, spec);
    this.#rules = undefined;
  }

  /** @returns a function that stops the periodic review of open streams */
  start(): () => void {
    if (this.#options.trust === undefined) return () => undefined;
    return repeatEvery(this.#options.clock, REVIEW_MS, () => {
      this.audit.flush();
      if (this.rules !== this.#reviewed) this.#review();
    });
  }

  /** Decides whether the request is allowed, without counting or logging it. */
  judge(
    caller: Principal,
    request: PermissionRequest,
  ): { readonly isAllowed: boolean; readonly why: string } {
    const { rules } = this;
    const isIdentity = request.verb === "identity";
    if (rules === undefined) {
      const why = isIdentity ? NOT_INITIALISED : "a cluster without identities";
      return { isAllowed: !isIdentity, why };
    }
    const profile = rules.profileOf(caller);
    const rule = rules.rulebook.ruleFor(profile, request);
    if (rule !== undefined) return { isAllowed: true, why: rule };
    if (rules.isTolerated(profile) && !isIdentity) return { isAllowed: true, why: PERMISSIVE };
    return { isAllowed: false, why: refusalText(rules.rulebook, profile, request, caller.port) };
  }

  /** @param action the description for the audit log */
  check(caller: Principal, request: PermissionRequest, action = request.verb): void {
    const { rules } = this;
    if (rules === undefined && request.verb !== "identity") return;
    const { isAllowed, why } = this.judge(caller, request);
    if (!isAllowed) throw this.#refusal(caller, request, why);
    if (why === PERMISSIVE) this.#tolerate(caller, request);
    // Deregistration frees resources, so it is never rate-limited.
    if (request.verb !== "deregister") this.#chargeOnce(caller);
    if (AUDITED.includes(request.verb))
      this.audit.allowed(this.#entry(caller, request), action, why);
  }

  /** Checks that the caller has at least one right. Used for calls that require no specific right. */
  checkKnown(caller: Principal): void {
    const { rules } = this;
    if (rules === undefined) return;
    const profile = rules.profileOf(caller);
    if (rules.rulebook.knows(profile)) return;
    if (rules.isTolerated(profile)) this.#tolerate(caller, CONNECT);
    else
      throw this.#refusal(
        caller,
        CONNECT,
        `${profile.id} is refused: ${unidentifiedCallerText(caller.port)}`,
      );
  }

  /**
   * Checks that the caller registered the instance. The `admin` right also covers other owners' instances, and a
   * `drain` grant allows draining them.
   */
  checkOwner(caller: Principal, verb: PermissionVerb, { instance, service }: InstanceRecord): void {
    const { rules } = this;
    const owner = instance.registeredBy;
    if (rules === undefined || owner === undefined) return;
    const profile = rules.profileOf(caller);
    if (owner === profile.id || owner === this.#ownerName(rules, profile, service.key)) return;
    // Earlier Helm charts gave the controller an operator identity, so accept instances registered under that ID.
    if (profile.isController && owner === profile.id.replace("/reader/", "/operator/")) return;
    const request = { verb, ...splitServiceKey(service.key) };
    if (rules.rulebook.ruleFor(profile, { ...request, verb: "admin" }) !== undefined) return;
    if (verb === "drain" && rules.rulebook.grantFor(profile, request) !== undefined) return;
    if (rules.isTolerated(profile)) {
      this.#tolerate(caller, request);
      return;
    }
    const why = `${profile.id} may not ${verb} ${service.key}/${instance.id}: it belongs to ${owner}, which registered it; use another instance id, or have an operator evict it`;
    throw this.#refusal(caller, request, why);
  }

  /** @param probed the hosts that the control plane is to probe for the instance */
  checkAddress(
    caller: Principal,
    key: ServiceKey,
    { kind, value }: Address,
    probed: readonly string[] = [],
  ): void {
    const { rules } = this;
    if (rules === undefined) return;
    const profile = rules.profileOf(caller);
    const { addresses, role, id, names } = profile;
    if (addresses === undefined && role === "operator") return;
    const [own, peerHost] = [kind === "unix" ? "unix" : value, peerHostOf(caller)];
    const isAllowed = (host: string): boolean =>
      addresses?.allows(host, peerHost) ??
      ((host === own || host === peerHost) && isHostAllowedByDefault(host, peerHost));
    const refused = [own, ...probed].find((host) => !isAllowed(host));
    if (refused === undefined) return;
    const request = { verb: "register", ...splitServiceKey(key) };
    if (rules.isTolerated(profile)) {
      this.#tolerate(caller, request);
      return;
    }
    const byDefault =
      refused === own
        ? "by default, link-local, metadata and multicast addresses are refused, and loopback from another machine"
        : "by default, only the instance's and the caller's own address are probed";
    const rule = addresses ? `its address rules allow ${addresses.patterns.join(", ")}` : byDefault;
    const what = refused === own ? `register ${own}` : `have ${refused} probed`;
    const remedy = `use another address, or add {for: [${names[0]}], allow: ["${refused}"]} to the addresses of a Rights resource`;
    throw this.#refusal(caller, request, `${id} may not ${what}: ${rule}; ${remedy}`);
  }

  /** Checks the instance quota. @returns the instance's owner; `undefined` for a caller without an identity */
  claim(
    caller: Principal,
    key: ServiceKey,
    present: InstanceRecord | undefined,
  ): string | undefined {
    const { rules } = this;
    if (rules === undefined) return undefined;
    const profile = rules.profileOf(caller);
    if (rules.isTolerated(profile)) return undefined;
    const owner = this.#ownerName(rules, profile, key);
    const limit = profile.quotas.instances;
    if (present?.instance.registeredBy !== owner && this.usage.instancesOf(owner) >= limit)
      throw this.#limited(caller, quotaExceededError(profile, "instances", limit));
    return owner;
  }

  charge(caller: Principal): void {
    const profile = this.rules?.profileOf(caller);
    if (profile === undefined || this.#isReviewing) return;
    const limit = profile.quotas.requestsPerSecond;
    const waitMs = this.usage.takeRequest(profile.id, limit, this.#options.clock.nowMs());
    if (waitMs > 0)
      throw this.#limited(caller, quotaExceededError(profile, "requestsPerSecond", limit, waitMs));
  }

  /**
   * Admits a stream, and authorizes it again after each change of mode or rules.
   * @param isCounted false for an in-process stream, which is exempt from quotas
   * @returns a function to call when the stream has closed
   */
  hold(stream: AuthorizedStream, isCounted = true): () => void {
    if (this.#options.trust === undefined) return () => undefined;
    const { caller } = stream;
    this.checkKnown(caller);
    const profile = isCounted ? this.rules?.profileOf(caller) : undefined;
    if (profile !== undefined) {
      const limit = profile.quotas.streams;
      if (this.usage.streamsOf(profile.id) >= limit)
        throw this.#limited(caller, quotaExceededError(profile, "streams", limit));
      this.#chargeOnce(caller);
      this.usage.countStream(profile.id, 1);
    }
    this.#streams.add(stream);
    return () => {
      if (this.#streams.delete(stream) && profile) this.usage.countStream(profile.id, -1);
    };
  }

  /** Lists the open streams, and the calls of the last `withinMs`, that strict mode would reject. */
  unidentified(withinMs: number): UnidentifiedCall[] {
    const sinceMs = this.#options.clock.wallMs() - withinMs;
    this.#review();
    return this.#unidentified
      .since(sinceMs)
      .filter(({ caller, verb, target }) => !this.#isAllowedNow(caller, verb, target));
  }

  /** Rechecks a recorded call, because a grant or a port identity may have been added since. */
  #isAllowedNow(name: string, verb: string, target: string): boolean {
    const { rules } = this;
    if (rules === undefined) return true;
    const port = name === "dns" || name === "nacos" ? name : undefined;
    const profile = rules.profileOf({ name, peer: "", ...(port && { port }) });
    const [namespace = "*", service = "*"] = target.split("/");
    if (verb === CONNECT.verb) return rules.rulebook.knows(profile);
    return rules.rulebook.ruleFor(profile, { verb, namespace, service }) !== undefined;
  }

  #review(): void {
    this.#reviewed = this.rules;
    for (const stream of [...this.#streams]) {
      this.#isReviewing = true;
      const verdict = this.#verdictOn(stream);
      this.#isReviewing = false;
      if (verdict !== true) stream.end(verdict || undefined);
    }
  }

  #verdictOn(stream: AuthorizedStream): boolean | MeshError {
    try {
      this.checkKnown(stream.caller);
      return stream.isUnchanged();
    } catch (error) {
      if (error instanceof MeshError) return error;
      throw error;
    }
  }

  /** Returns the identity that will own an instance: the service's ID if the caller's certificate lists the service. */
  #ownerName(
    { trustDomain }: RulesInForce,
    { id, services }: CallerProfile,
    key: ServiceKey,
  ): string {
    return services.includes(key) ? serviceSpiffeId(trustDomain, key) : id;
  }

  #chargeOnce(caller: Principal): void {
    if (this.#charged.has(caller)) return;
    this.charge(caller);
    this.#charged.add(caller);
  }

  #tolerate(caller: Principal, request: PermissionRequest): void {
    const call = {
      caller: caller.port ?? caller.name,
      host: peerHostOf(caller),
      verb: request.verb,
    };
    const lastAtMs = this.#options.clock.wallMs();
    this.#unidentified.add(
      { ...call, target: formatGrantTarget(request), lastAtMs },
      this.#isReviewing ? 0 : 1,
    );
  }

  #entry(caller: Principal, request: PermissionRequest) {
    const { name, holder, peer } = caller;
    const identity = this.rules?.profileOf(caller).id ?? name;
    return { identity, holder, peer, verb: request.verb, target: formatGrantTarget(request) };
  }

  #refusal(caller: Principal, request: PermissionRequest, why: string): MeshError {
    if (!this.#isReviewing) this.audit.refused(this.#entry(caller, request), why);
    return new MeshError("PERMISSION_DENIED", why, {
      info: { ...request, principal: caller.name },
    });
  }

  #limited(caller: Principal, error: MeshError): MeshError {
    this.audit.refused(this.#entry(caller, { ...CONNECT, verb: "quota" }), error.message);
    return error;
  }
}

function peerHostOf({ peer }: Principal): string {
  // Sockets report an IPv6 peer without brackets.
  const host = peer.startsWith("[") ? hostOf(peer) : peer.replace(/:\d+$/, "");
  return host.replace(/^::ffff:(?=\d+\.)/, "");
}
