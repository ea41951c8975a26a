import type { CaFacts } from "../../../../core/identity/trust.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { publicKeyOf } from "../../../../io/identity/keys.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import type { MeshCallers } from "../../../../ports/mesh-callers.ts";
import type { MeshIdentity } from "../../../../ports/mesh-identity.ts";
import { repeat } from "../../../../timing/repeat.ts";
import { type Authority, activeRoot, tidied, trustedRoots } from "../core/authority.ts";
import type { Accounts } from "../ports/accounts.ts";
import type { AuthorityStore } from "../ports/authority-store.ts";
import { Administration, type AdministrationOptions } from "./administration.ts";
import type { BusKeys } from "./authenticated-bus.ts";
import { Enrolment } from "./enrolment.ts";
import { Issuer } from "./issuer.ts";
import { Members } from "./members.ts";
import { ReplicaCertificate, type ReplicaName } from "./replica-certificate.ts";
import type { OpenAuthority } from "./roots.ts";
import { SharedAuthority, type SharedAuthorityOptions } from "./shared-authority.ts";
import { ThreadSigner } from "./thread-signer.ts";
import { valueSigner } from "./value-signer.ts";

/** Deadlines are of the wall clock, so they are polled. */
const TICK_MS = 1_000;

/** Members repeat a problem with each poll, so one that is not repeated went with its member. */
const REPORT_LIFE_MS = 60_000;
const MAX_UNRENEWED = 100;

export interface ClusterCaOptions extends SharedAuthorityOptions, ReplicaName {
  readonly allowsStrangers: boolean;
  readonly accounts?: Accounts | undefined;
}

/** The CA at one replica: its parts, and the work that no caller asks for. */
export class ClusterCa {
  readonly shared: SharedAuthority;
  readonly members: Members;
  readonly enrolment: Enrolment;
  readonly administration: Administration;
  readonly callers: MeshCallers;
  readonly valueSigner = valueSigner(() => this.shared.current);
  readonly #options: ClusterCaOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #signer = new ThreadSigner();
  readonly #certificate: ReplicaCertificate;
  readonly #publicKey: string;
  readonly #stops: (() => void)[] = [];
  readonly #failures = { certificate: "", store: "" };
  readonly #unrenewed = new Map<string, { readonly problem: string; readonly atMs: number }>();
  readonly #running = new Set<string>();
  #replicas: AdministrationOptions["replicas"] = () => ({ ids: [], addresses: [] });
  #busKeys: { readonly of: OpenAuthority; readonly keys: BusKeys } | undefined;

  constructor(options: ClusterCaOptions) {
    const { clock, allowsStrangers, accounts } = options;
    const { sign } = this.#signer;
    const shared = new SharedAuthority(options);
    const members = new Members(() => shared.current.authority, clock);
    const issuer = new Issuer(sign);
    this.#options = options;
    this.#clock = clock;
    this.#log = options.log;
    this.#publicKey = publicKeyOf(options.files.key);
    this.#certificate = new ReplicaCertificate(options, issuer, clock);
    this.shared = shared;
    this.members = members;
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
      .filter(({ isBearer }) => isBearer)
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

  /** For this replica's calls to its own port. */
  get identity(): MeshIdentity {
    const svids = [{ ...this.#certificate.current(), id: "" }] as const;
    return { svids: () => svids, trust: () => this.members.trust, onChange: () => () => undefined };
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
    this.#stops.push(
      this.shared.follow(store),
      repeat(this.#clock, TICK_MS, () => this.#tick()),
    );
    this.#tick();
  }

  onStop(stop: () => void): void {
    this.#stops.push(stop);
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    this.#signer.stop();
  }

  #tick(): void {
    const { shared } = this;
    if (shared.problem !== "") return;
    this.#run("certificate", () => this.#certificate.refresh(shared.current));
    const { authority } = shared.current;
    if (!shared.isUnshared && this.#kept(authority) === authority) return;
    this.#run("store", () =>
      shared.update((open) => ({ ...open, authority: this.#kept(open.authority) })),
    );
  }

  /** Without what has ended, and with this replica under its present id. */
  #kept(former: Authority): Authority {
    const authority = tidied(former, this.#clock.wallMs());
    const { replicaId } = this.#options;
    const own = authority.replicas.find(({ publicKey }) => publicKey === this.#publicKey);
    if (own === undefined || own.replicaId === replicaId) return authority;
    const replicas = authority.replicas.map((one) => (one === own ? { ...own, replicaId } : one));
    return { ...authority, replicas };
  }

  /** One at a time. A failure is logged once, and retried at the next tick; the store reports its own. */
  #run(job: "certificate" | "store", work: () => Promise<unknown>): void {
    if (this.#running.has(job)) return;
    this.#running.add(job);
    const ended = (failure: string): void => {
      this.#running.delete(job);
      if (failure !== "" && failure !== this.#failures[job]) this.#log.warn({ job }, failure);
      this.#failures[job] = failure;
    };
    work().then(
      () => ended(""),
      (error: Error) => ended(job === "store" && error instanceof MeshError ? "" : error.message),
    );
  }
}
