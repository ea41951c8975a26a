import { parseSpiffeId } from "../../../../core/identity/spiffe-id.ts";
import { isAccountHolder } from "../../../../core/identity/token-text.ts";
import type { CaFacts } from "../../../../core/identity/trust.ts";
import { hostOf } from "../../../../core/model/host-port.ts";
import { isThisMachine } from "../../../../core/model/loopback.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { systemNetwork } from "../../../../io/local-network.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import type { MeshCallers } from "../../../../ports/mesh-callers.ts";
import { repeat } from "../../../../timing/repeat.ts";
import {
  type Authority,
  activeRoot,
  DAY_MS,
  type Holder,
  tidied,
  trustedRoots,
  withGuardCount,
} from "../core/authority.ts";
import { UNKNOWN_JOIN, withHolder } from "../core/holders.ts";
import { SharedHolders } from "../core/shared-holders.ts";
import type { Accounts } from "../ports/accounts.ts";
import type { AuthorityStore, SharedGuards } from "../ports/authority-store.ts";
import type { Signer } from "../ports/signer.ts";
import { Administration, type AdministrationOptions } from "./api/administration.ts";
import type { BusKeys } from "./bus/authenticated-bus.ts";
import { valueSigner } from "./bus/value-signer.ts";
import { Issuer } from "./certificates/issuer.ts";
import { ReplicaCertificate, type ReplicaName } from "./certificates/replica-certificate.ts";
import { Enrolment } from "./enrolment/enrolment.ts";
import { Members } from "./enrolment/members.ts";
import { TrustWaits } from "./enrolment/trust-waits.ts";
import { type RestoreMark, StaleStateGate } from "./revocation/stale-state-gate.ts";
import type { OpenAuthority } from "./state/sealed-secrets.ts";
import { SharedAuthority, type SharedAuthorityOptions } from "./state/shared-authority.ts";

/** Deadlines are of the wall clock, so they are polled. */
const TICK_MS = 1_000;

/** Members repeat a problem with each poll, so one that is not repeated went with its member. */
const REPORT_LIFE_MS = 60_000;
const MAX_UNRENEWED = 100;

/** Holders that wait for their record; the others come again with their next poll. */
const MAX_UNRECORDED = 100;

/** A replica that starts has heard the heartbeats of the others by then. */
const RENAME_AFTER_MS = 5_000;

export interface ClusterCaOptions extends SharedAuthorityOptions, ReplicaName {
  readonly signer: { readonly sign: Signer; stop(): void };
  readonly allowsStrangers: boolean;
  readonly accounts?: Accounts | undefined;
  readonly restoreMark?: RestoreMark | undefined;
}

/** The CA at one replica: its parts, and the work that no caller asks for. */
export class ClusterCa {
  readonly shared: SharedAuthority;
  readonly members: Members;
  readonly enrolment: Enrolment;
  readonly administration: Administration;
  readonly callers: MeshCallers;
  readonly trustWaits: TrustWaits;
  readonly accounts: Accounts | undefined;
  readonly staleStateGate: StaleStateGate;
  readonly valueSigner = valueSigner(
    () => this.shared.current,
    () => this.#guards?.hasEarlierReplica() ?? false,
  );
  readonly #options: ClusterCaOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #certificate: ReplicaCertificate;
  readonly #stops: (() => void)[] = [];
  readonly #failures = { certificate: "", store: "", guards: "" };
  readonly #unrenewed = new Map<string, { readonly problem: string; readonly atMs: number }>();
  readonly #unrecorded = new Map<string, Holder>();
  readonly #sharedHolders = new SharedHolders();
  readonly #running = new Set<string>();
  #guards: SharedGuards | undefined;
  #replicas: AdministrationOptions["replicas"] = () => ({ ids: [], addresses: [] });
  /** When this replica may take its entry from another id; never again once it has had it. */
  #renamesAtMs = 0;
  #busKeys: { readonly of: OpenAuthority; readonly keys: BusKeys } | undefined;

  constructor(options: ClusterCaOptions) {
    const { clock, allowsStrangers, accounts } = options;
    const { sign } = options.signer;
    const shared = new SharedAuthority(options);
    const members = new Members(() => shared.current.authority, clock);
    const issuer = new Issuer(sign);
    this.#options = options;
    this.accounts = accounts;
    this.#clock = clock;
    this.#log = options.log;
    this.#certificate = new ReplicaCertificate(options, new Issuer(sign), clock);
    this.shared = shared;
    this.members = members;
    this.staleStateGate = new StaleStateGate(() => shared.current.authority, options.restoreMark);
    this.trustWaits = new TrustWaits(shared, members, clock);
    this.enrolment = new Enrolment({ shared, members, issuer, clock, accounts });
    this.administration = new Administration({
      shared,
      sign,
      clock,
      replicas: () => this.#replicas(),
    });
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

  /** `""` when all is well. */
  get problem(): string {
    return this.shared.problem || this.#failures.certificate;
  }

  /** Running replicas that share the key of another one. In permissive mode they cannot be told from those that have not joined. */
  get clonedIds(): string[] {
    const { mode, replicas } = this.shared.current.authority;
    const running = [this.#options.replicaId, ...this.#replicas().ids];
    const isJoined = (id: string) => replicas.some(({ replicaId }) => replicaId === id);
    const own = replicas.find((one) => this.shared.isOwn(one))?.replicaId ?? "";
    const isRenamed = (id: string) => id === running[0] && !running.includes(own);
    return mode === "strict" ? running.filter((id) => !isJoined(id) && !isRenamed(id)) : [];
  }

  /** Those that follow the trust at this replica from two hosts. */
  get sharedHolders(): string[] {
    return this.#sharedHolders.list(this.#clock.nowMs());
  }

  /** Records a member that joined without a record: by `weir init`, or before a backup or an upgrade. */
  noteHolder({ name, peer, holder = "", services = [] }: Principal): void {
    if (holder.includes("."))
      this.#sharedHolders.seen(holder, machineOf(peer), this.#clock.nowMs());
    const { role = "replica", name: own = "" } = parseSpiffeId(name) ?? {};
    const { authority } = this.shared.current;
    if (role === "replica" || !holder.includes(".") || isAccountHolder(holder)) return;
    if (role === "service" && (authority.unlistedCount ?? 0) > 0) return;
    const record = { ...UNKNOWN_JOIN, holder, role, names: role === "service" ? services : [own] };
    if (withHolder(authority, record) === authority || this.#unrecorded.size >= MAX_UNRECORDED)
      return;
    this.#unrecorded.set(holder, record);
  }

  /** @param problem as a member reports it with each poll; `""` for none */
  noteProblem(member: string, problem: string): void {
    if (problem === "") this.#unrenewed.delete(member);
    else if (this.#unrenewed.size < MAX_UNRENEWED || this.#unrenewed.has(member))
      this.#unrenewed.set(member, { problem, atMs: this.#clock.nowMs() });
  }

  facts(): CaFacts {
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

  get addresses(): readonly string[] {
    return this.#replicas().addresses;
  }

  /** The older key signs, so that a replica that hears of a new root late loses no message. */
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
      repeat(this.#clock, TICK_MS, () => this.#tick()),
    );
    this.#tick();
  }

  /** Calls `end` when this replica is revoked: it hears no other one from then on, so its answers would mislead. */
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

  /** Without what has ended, with this replica under its present id, and with the count of guards. */
  #kept(former: Authority): Authority {
    const { passedMs } = this.shared;
    const isCounted = former.mode === "strict" && this.#guards?.hasCopy() === true;
    const counted = withGuardCount(former, isCounted ? this.#guards?.count() : undefined);
    const authority = this.#named(tidied(counted, this.#clock.wallMs(), passedMs));
    // A restart loses the running time that was not written.
    return passedMs > (former.passedMs ?? passedMs) + DAY_MS ? { ...authority } : authority;
  }

  /** Two replicas with one key would take its entry from each other for ever, so each waits until the other is gone. */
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

  /** One at a time. A failure is logged once, and retried at the next tick; the store reports its own. */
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

/** A caller on this machine may come from any of its addresses. */
function machineOf(peer: string): string {
  const host = hostOf(peer).replace(/^::ffff:/, "");
  return isThisMachine(host) || systemNetwork.has(host) ? "" : host;
}
