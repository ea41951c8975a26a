import type { ClusterTrust, SecurityMode } from "../../../shared/core/trust.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import { compileHostPatterns, type HostTest } from "./addresses.ts";
import { type Quotas, type RightsSpec, Rulebook } from "./core/rulebook.ts";
import { type RightsSubject, ruleNameToIdentity, subjectOf } from "./core/subject.ts";

/** The size of the cache of caller profiles, which exceeds the number of streams that a replica accepts. */
const MAX_PROFILES = 50_000;

export interface CallerProfile extends RightsSubject {
  readonly quotas: Quotas;
  /** The hosts that the subject may register; `undefined` if no address rule matches the subject. */
  readonly addresses: { readonly patterns: string[]; readonly allows: HostTest } | undefined;
}

export class RulesInForce {
  readonly rulebook: Rulebook;
  readonly mode: SecurityMode;
  readonly trustDomain: string;
  readonly #profiles = new Map<string, CallerProfile>();
  readonly #controllers: readonly string[];

  constructor(
    { mode, trustDomain }: ClusterTrust,
    specs: ReadonlyMap<string, RightsSpec>,
    controllers: readonly string[] = [],
  ) {
    this.#controllers = controllers;
    this.rulebook = new Rulebook(specs);
    this.mode = mode;
    this.trustDomain = trustDomain;
  }

  profileOf({ name, services, port }: Principal): CallerProfile {
    const isPlain = port === undefined && (services?.length ?? 0) < 2;
    const key = isPlain ? name : JSON.stringify([name, services, port]);
    const known = this.#profiles.get(key);
    if (known !== undefined) return known;
    const own = subjectOf(this.trustDomain, name, isPlain ? [] : services);
    const actsAs = own.role === undefined && port ? this.rulebook.nameOfPort(port) : undefined;
    const named = actsAs
      ? subjectOf(this.trustDomain, ruleNameToIdentity(this.trustDomain, actsAs))
      : own;
    const subject = this.#controllers.includes(own.names[0])
      ? { ...own, isController: true }
      : named;
    const patterns = this.rulebook.addressesOf(subject);
    const addresses = patterns && { patterns, allows: compileHostPatterns(patterns) };
    const profile = { ...subject, quotas: this.rulebook.quotasOf(subject), addresses };
    if (this.#profiles.size >= MAX_PROFILES) this.#profiles.clear();
    this.#profiles.set(key, profile);
    return profile;
  }

  /** Whether permissive mode gives this caller without an identity the access that it had before `weir init`. */
  isTolerated({ role }: RightsSubject): boolean {
    return role === undefined && this.mode === "permissive";
  }
}
