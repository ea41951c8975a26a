import { isServiceAccountHolder } from "../../../../identity/core/token-text.ts";
import { hostOf } from "../../../../shared/core/host-port.ts";
import { isThisMachine } from "../../../../shared/core/loopback.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { parseSpiffeId } from "../../../../shared/core/spiffe-id.ts";
import type { CaExpiryStatus } from "../../../../shared/core/trust.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { MeshCallerVerifier } from "../../../../shared/listener/mesh-callers.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { systemNetwork } from "../../../../shared/network/local-network.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import type { KubernetesAccounts } from "../accounts.ts";
import type { AuthorityStore, SharedAccessRules } from "../authority-store.ts";
import {
  type Authority,
  activeRoot,
  DAY_MS,
  type Holder,
  trustedRoots,
  withAccessChangeCount,
  withoutExpiredEntries,
} from "../core/authority.ts";
import { UNKNOWN_JOIN_FIELDS, withHolder } from "../core/holders.ts";
import { CopiedHolderDetector } from "../core/shared-holders.ts";
import type { Signer } from "../signer.ts";
import { type AdministrationOptions, CaAdministration } from "./api/administration.ts";
import { CaBackups } from "./api/ca-backups.ts";
import type { BusKeys } from "./bus/authenticated-bus.ts";
import { createValueSigner } from "./bus/value-signer.ts";
import { IntermediateCa } from "./certificates/issuer.ts";
import { ReplicaCertificate, type ReplicaCertNames } from "./certificates/replica-certificate.ts";
import { EnrolmentService } from "./enrolment/enrolment.ts";
import { MemberVerifier } from "./enrolment/members.ts";
import { TrustLongPolls } from "./enrolment/trust-waits.ts";
import { type RestoreMark, StaleStateGate } from "./revocation/stale-state-gate.ts";
import type { UnlockedAuthority } from "./state/sealed-secrets.ts";
import { SharedAuthority, type SharedAuthorityOptions } from "./state/shared-authority.ts";

/** The interval for polling deadlines, which are wall-clock times and so cannot use timers. */
const TICK_MS = 1_000;

/** How long a member's problem report is kept. Members repeat reports with each poll, so silence means they left. */
const REPORT_LIFE_MS = 60_000;
const MAX_UNRENEWED = 100;

/** The limit on holder records queued for writing. Further holders are queued at a later poll. */
const MAX_UNRECORDED = 100;

/**
 * How long a replica waits before it replaces the old replica id in its CA entry with its own id. The wait is long
 * enough to receive the other replicas' heartbeats, which show whether the old id is still in use.
 */
const RENAME_AFTER_MS = 5_000;

export interface ClusterCaOptions extends SharedAuthorityOptions, ReplicaCertNames {
  readonly signer: { readonly sign: Signer; stop(): void };
  readonly allowsStrangers: boolean;
  readonly advertise?: string | undefined;
  readonly accounts?: KubernetesAccounts | undefined;
  readonly restoreMark?: RestoreMark | undefined;
}

export class ClusterCa {
  readonly shared: SharedAuthority;
  readonly members: MemberVerifier;
  readonly enrolment: EnrolmentService;
  readonly administration: CaAdministration;
  readonly backups: CaBackups;
  readonly callers: MeshCallerVerifier;
  readonly trustWaits: TrustLongPolls;
  readonly accounts: KubernetesAccounts | undefined;
  readonly staleStateGate: StaleStateGate;
  readonly valueSigner = createValueSigner(() => this.shared.current);
  readonly #options: ClusterCaOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #certificate: ReplicaCertificate;
  readonly #stops: (() => void)[] = [];
  readonly #failures = { certificate: "", store: "", guards: "" };
  readonly #unrenewed = new Map<string, { readonly problem: string; readonly atMs: number }>();
  readonly #unrecorded = new Map<string, Holder>();
  readonly #sharedHolders = new CopiedHolderDetector();
  readonly #running = new Set<string>();
  #guards: SharedAccessRules | undefined;
  #replicas: AdministrationOptions["replicas"] = () => ({ ids: [], addresses: [] });
  /** When this replica may write its id into its CA entry. Postponed while a replica uses the entry's old id. */
  #renamesAtMs = 0;
  #busKeys: { readonly of: UnlockedAuthority; readonly keys: BusKeys } | undefined;

  constructor(options: ClusterCaOptions) {
    const { clock, allowsStrangers, accounts } = options;
    const { sign } = options.signer;
    const shared = new SharedAuthority(options);
    const members = new MemberVerifier(() => shared.current.authority, clock);
    const issuer = new IntermediateCa(sign);
    this.#options = options;
    this.accounts = accounts;
    this.#clock = clock;
    this.#log = options.log;
    this.#certificate = new ReplicaCertificate(options, new IntermediateCa(sign), clock);
    this.shared = shared;
    this.members = members;
    this.staleStateGate = new StaleStateGate(() => shared.current.authority, options.restoreMark);
    this.trustWaits = new TrustLongPolls(shared, members, clock);
    this.enrolment = new EnrolmentService({ shared, members, issuer, clock, accounts });
    this.administration = new CaAdministration({
      shared,
      sign,
      clock,
      replicas: () => this.#replicas(),
    });
    this.backups = new CaBackups(shared, options.log);
    this.callers = {
      certificates: this.#certificate,
      trustDomain: members.trust.trustDomain,
      get isStrict() {
        return members.trust.mode === "strict";
      },
      allowsStrangers,
      ofCertificate: members.ofCertificate,
      ofToken: members.ofToken,
      onChange: (listener) => void shared.onChange(listener),
    };
  }

  /** Why this replica cannot issue or renew certificates, or `""` if it can. */
  get problem(): string {
    return this.shared.problem || this.#failures.certificate;
  }

  /** The ids of running replicas that share another replica's key. Detectable only in strict mode. */
  get clonedIds(): string[] {
    const { mode, replicas } = this.shared.current.authority;
    const running = [this.#options.replicaId, ...this.#replicas().ids];
    const isJoined = (id: string) => replicas.some(({ replicaId }) => replicaId === id);
    const own = replicas.find((one) => this.shared.isOwn(one))?.replicaId ?? "";
    const isRenamed = (id: string) => id === running[0] && !running.includes(own);
    return mode === "strict" ? running.filter((id) => !isJoined(id) && !isRenamed(id)) : [];
  }

  /** The holders that poll this replica for trust updates from two hosts. */
  get sharedHolders(): string[] {
    return this.#sharedHolders.list(this.#clock.nowMs());
  }

  /**
   * Adds a member's missing holder record. A record is missing if the member joined through `weir init` or before an
   * upgrade, or if a restore lost the record.
   */
  noteHolder({ name, peer, holder = "", services = [] }: Principal): void {
    if (holder.includes("."))
      this.#sharedHolders.seen(holder, machineOf(peer), this.#clock.nowMs());
    const { role = "replica", name: own = "" } = parseSpiffeId(name) ?? {};
    const { authority } = this.shared.current;
    if (role === "replica" || !holder.includes(".") || isServiceAccountHolder(holder)) return;
    if (role === "service" && (authority.unlistedCount ?? 0) > 0) return;
    const record = {
      ...UNKNOWN_JOIN_FIELDS,
      holder,
      role,
      names: role === "service" ? services : [own],
    };
    if (withHolder(authority, record) === authority || this.#unrecorded.size >= MAX_UNRECORDED)
      return;
    this.#unrecorded.set(holder, record);
  }

  /** @param problem the renewal problem that the member reports with each poll, or `""` for none */
  noteProblem(member: string, problem: string): void {
    if (problem === "") this.#unrenewed.delete(member);
    else if (this.#unrenewed.size < MAX_UNRENEWED || this.#unrenewed.has(member))
      this.#unrenewed.set(member, { problem, atMs: this.#clock.nowMs() });
  }

  facts(): CaExpiryStatus {
    const { authority } = this.shared.current;
    const { expiresAtMs: rootExpiresAtMs, isOwn: isOwnRoot } = activeRoot(authority);
    const bearerTokens = authority.tokens
      .filter(
        ({ isBearer, expiresAtMs }) => isBearer && expiresAtMs + DAY_MS > this.#clock.wallMs(),
      )
      .map(({ id, names: [name = ""], createdAtMs, expiresAtMs }) => {
        return { id, name, expiresAtMs, lifeMs: expiresAtMs - createdAtMs };
      });
    for (const [name, { atMs }] of this.#unrenewed)
      if (atMs + REPORT_LIFE_MS < this.#clock.nowMs()) this.#unrenewed.delete(name);
    const unrenewed = [...this.#unrenewed].map(([name, { problem }]) => ({ name, problem }));
    const { problem } = this;
    if (problem !== "") unrenewed.push({ name: `server ${this.#options.replicaId}`, problem });
    return { rootExpiresAtMs, isOwnRoot, bearerTokens, unrenewed };
  }

  /** Like `addresses`, which is empty at a standalone server, but with that server's `--advertise`. */
  get advertisedAddresses(): readonly string[] {
    const [{ addresses }, { advertise }] = [this, this.#options];
    return addresses.length === 0 && advertise ? [advertise] : addresses;
  }

  /** The ids of the other running replicas. */
  get peerIds(): readonly string[] {
    return this.#replicas().ids;
  }

  get replicaId(): string {
    return this.#options.replicaId;
  }

  get addresses(): readonly string[] {
    return this.#replicas().addresses;
  }

  /** Returns the bus MAC keys. The older key signs, so a replica that learns of a new root late can still verify. */
  readonly busKeys = (): BusKeys => {
    const of = this.shared.current;
    if (this.#busKeys?.of !== of) {
      const texts = trustedRoots(of.authority).flatMap(({ pin }) => of.secrets.busKeys[pin] ?? []);
      const keys = texts.map((text) => Buffer.from(text, "base64"));
      this.#busKeys = { of, keys: { keys, isStrict: of.authority.mode === "strict" } };
    }
    return this.#busKeys.keys;
  };

  /** Issues this replica's first certificate. @throws MeshError when the root has expired */
  prepare(): Promise<void> {
    return this.#certificate.refresh(this.shared.current);
  }

  start(store: AuthorityStore, replicas: AdministrationOptions["replicas"]): void {
    this.#replicas = replicas;
    this.#guards = store.shared;
    this.staleStateGate.follow(store);
    this.#renamesAtMs = this.#clock.nowMs() + RENAME_AFTER_MS;
    this.#stops.push(
      this.shared.follow(store),
      this.shared.onChange(() => this.#refreshCertificate()),
      repeatEvery(this.#clock, TICK_MS, () => this.#tick()),
    );
    this.#tick();
  }

  /** Calls `end` when this replica is revoked. A revoked replica is cut off from its peers and would serve stale data. */
  whenRevoked(end: (reason: string) => void): void {
    const stop = this.shared.onChange(() => {
      const { whyRevoked } = this.shared;
      if (whyRevoked === "") return;
      stop();
      this.#log.error({}, whyRevoked);
      end(whyRevoked);
    });
  }

  onStop(stop: () => void): void {
    this.#stops.push(stop);
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    this.#options.signer.stop();
  }

  #tick(): void {
    const { shared } = this;
    if (shared.problem !== "") return;
    this.#refreshCertificate();
    if (this.staleStateGate.whyOutdated !== undefined) return;
    const { authority } = shared.current;
    if (authority.mode === "strict") this.#run("guards", async () => this.#guards?.recount());
    const isDue = shared.isUnshared || this.#unrecorded.size > 0;
    if (!isDue && this.#kept(authority) === authority) return;
    this.#run("store", async () => {
      const records = [...this.#unrecorded.values()];
      await shared.update((open) => ({
        ...open,
        authority: records.reduce(withHolder, this.#kept(open.authority)),
      }));
      for (const { holder } of records) this.#unrecorded.delete(holder);
    });
  }

  #refreshCertificate(): void {
    if (this.shared.problem === "") this.#run("certificate", () => this.prepare());
  }

  /** Drops expired entries from the CA state, and updates this replica's id and the count of access-control changes. */
  #kept(former: Authority): Authority {
    const { passedMs } = this.shared;
    const isCounted = former.mode === "strict" && this.#guards?.hasCopy() === true;
    const counted = withAccessChangeCount(former, isCounted ? this.#guards?.count() : undefined);
    const authority = this.#named(withoutExpiredEntries(counted, this.#clock.wallMs(), passedMs));
    // Force a daily write, because a restart loses unsaved running time.
    return passedMs > (former.passedMs ?? passedMs) + DAY_MS ? { ...authority } : authority;
  }

  /**
   * Writes this replica's id into the CA entry that has this replica's key. Waits until the entry's old id is unused,
   * because two clones that share a key would otherwise rename the entry forever.
   */
  #named(authority: Authority): Authority {
    const { replicaId } = this.#options;
    const own = authority.replicas.find((one) => this.shared.isOwn(one));
    if (own === undefined) return authority;
    const nowMs = this.#clock.nowMs();
    if ([replicaId, ...this.#replicas().ids].includes(own.replicaId))
      this.#renamesAtMs = nowMs + RENAME_AFTER_MS;
    if (own.replicaId !== "" && nowMs < this.#renamesAtMs) return authority;
    const replicas = authority.replicas.map((one) => (one === own ? { ...own, replicaId } : one));
    return { ...authority, replicas };
  }

  /**
   * Runs a job unless it is already running. A failed job is retried at the next tick. A failure is logged once, except
   * a store error, which the store logs itself.
   */
  #run(job: "certificate" | "store" | "guards", work: () => Promise<unknown>): void {
    if (this.#running.has(job)) return;
    this.#running.add(job);
    const ended = (failure: string): void => {
      this.#running.delete(job);
      if (failure !== "" && failure !== this.#failures[job]) this.#log.warn({ job }, failure);
      this.#failures[job] = failure;
    };
    work().then(
      () => ended(""),
      (error: Error) =>
        ended(job !== "certificate" && error instanceof MeshError ? "" : error.message),
    );
  }
}

/** Returns the peer's host, or `""` for the local machine, whose callers may use any of its addresses. */
function machineOf(peer: string): string {
  const host = hostOf(peer).replace(/^::ffff:/, "");
  return isThisMachine(host) || systemNetwork.has(host) ? "" : host;
}
