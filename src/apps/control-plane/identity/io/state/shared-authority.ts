import { publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { pause } from "../../../../../shared/timing/pause.ts";
import { RetriedSave } from "../../../../../shared/timing/retried-save.ts";
import type { AuthorityStore } from "../../authority-store.ts";
import {
  type Authority,
  activeRoot,
  type JoinedRegion,
  type Replica,
  withNextVersion,
} from "../../core/authority.ts";
import { trimHolders } from "../../core/holders.ts";
import { trimRegions, withLinksPaused } from "../../core/joined-regions.ts";
import { compareHistories, lineageOf, supersedes } from "../../core/lineage.ts";
import {
  mergeRevocationState,
  type RevocationState,
  revocationStateOf,
} from "../../core/refusals.ts";
import { RunningTime } from "../../core/running-time.ts";
import { signRevocationList, verifyRevocationList } from "../revocation/receipts.ts";
import type { CaSecrets, UnlockedAuthority } from "./sealed-secrets.ts";
import {
  parseVerifiedAuthority,
  type ReplicaFiles,
  type SignedAuthority,
  secretsFor,
  signAuthorityState,
} from "./signed-authority.ts";

/** The attempt limit for write conflicts. When a fleet starts, all replicas write the same resource. */
const MAX_ATTEMPTS = 30;

/** How long a change waits for the local save, so that a hung disk cannot block a revocation. */
const SAVE_PATIENCE_MS = 2_000;

/** Computes a new CA state. May be retried with a newer state; an exception fails only this change. */
export type AuthorityUpdate = (
  open: UnlockedAuthority,
) => UnlockedAuthority | Promise<UnlockedAuthority>;

type Waiting = PromiseWithResolvers<UnlockedAuthority> & { readonly change: AuthorityUpdate };

export interface SharedAuthorityOptions {
  readonly files: ReplicaFiles;
  readonly save: (state: SignedAuthority) => Promise<void>;
  /** Generates and saves a pending replacement for the replica's key. */
  readonly newKey: () => Promise<string>;
  /** The links in the backup from which this replica was restored. They are paused even before that can be stored. */
  readonly restoredLinks?: readonly JoinedRegion[];
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * This replica's view of the CA state. It is loaded from a local file, so it needs no NATS. A stored state is accepted
 * only if the current root or a successor signed it. Revocations learned from an older state or from a member take
 * effect even before they are stored.
 */
export class SharedAuthority {
  readonly #options: SharedAuthorityOptions;
  readonly #listeners = new Set<() => void>();
  readonly #file: RetriedSave;
  readonly #time = new RunningTime();
  #keys: { readonly own: string; readonly next: string | undefined };
  /** The replica's new key, which is unused until the CA secrets have been encrypted for it. */
  #nextKey: Promise<string> | undefined;
  #state: SignedAuthority;
  /** `#state` plus all other known revocations. */
  #open: UnlockedAuthority;
  #store: AuthorityStore | undefined;
  #queue: Waiting[] = [];
  /** The highest trust version that any member is known to have. */
  #knownTrust = 0;
  #receipt: { readonly of: UnlockedAuthority; readonly text: string } | undefined;
  #saved: Promise<void> = Promise.resolve();
  #isWriting = false;
  #isRemoved = false;
  #reportedRevocation = "";
  /** How the stored state compares: identical, `stale` (older or forged), or `foreign` (from another `weir init`). */
  #stored: "same" | "stale" | "foreign" = "stale";

  constructor(options: SharedAuthorityOptions) {
    const { state, key, nextKey } = options.files;
    const secrets = secretsFor(state.authority, key);
    if (secrets === undefined) throw new MeshError("STORAGE_FAILED", REMOVED);
    this.#options = options;
    this.#file = new RetriedSave(
      options.clock,
      () => options.save(this.#state),
      (error) => options.log.warn({}, error.message),
    );
    this.#keys = { own: key, next: nextKey };
    this.#state = state;
    this.#open = { authority: this.#paused(state.authority), secrets };
  }

  get current(): UnlockedAuthority {
    return this.#open;
  }

  get key(): string {
    return this.#keys.own;
  }

  get signed(): SignedAuthority {
    return this.#state;
  }

  /** Whether this replica's state is ahead of the store, so that a write is needed even without a new change. */
  get isUnshared(): boolean {
    return this.#stored === "stale" || this.#knowsMore;
  }

  /** A lower bound on the current time; see `RunningTime`. */
  get passedMs(): number {
    const { clock } = this.#options;
    return this.#time.passedMs(this.#state.authority, clock.nowMs(), clock.wallMs());
  }

  /** The signed revocation list for members to keep, or `""` if this replica is revoked. */
  get receipt(): string {
    if (this.#isRemoved) return "";
    // Include revocations that are not stored yet, because a member replaces its own list with this list.
    if (this.#receipt?.of !== this.#open)
      this.#receipt = { of: this.#open, text: signRevocationList(this.#open) };
    return this.#receipt.text;
  }

  /** Merges the signed revocation list that a member has kept, to recover revocations that a restore lost. */
  recall(receipt: string): void {
    const { authority } = this.#open;
    const refusals =
      receipt === this.receipt ? undefined : verifyRevocationList(receipt, authority);
    if (refusals?.id === authority.id) this.#add(refusals);
  }

  /** Applies a change that cannot be stored yet. A newer stored state replaces all of it but the revocations. */
  applyUnstored(change: (authority: Authority) => Authority): void {
    const authority = change(this.#open.authority);
    if (authority === this.#open.authority) return;
    this.#open = { ...this.#open, authority };
    this.#notify();
  }

  /** Generates a replica key that is used once the CA secrets are encrypted for it. @returns the public key */
  async nextKey(): Promise<string> {
    // Reuse the pending key: a write with an unknown outcome may have used it.
    this.#nextKey ??= this.#options.newKey().catch((error: unknown) => {
      this.#nextKey = undefined;
      throw error;
    });
    const next = await this.#nextKey;
    this.#keys = { ...this.#keys, next };
    return publicKeyOf(next);
  }

  /** Why this replica may not issue certificates or change the state, or `""` if it may. */
  get problem(): string {
    return this.whyRevoked || (this.#stored === "foreign" ? FOREIGN : "");
  }

  /** Why this replica is permanently revoked, or `""` if it is not. */
  get whyRevoked(): string {
    return this.#isRemoved ? REMOVED : this.#reportedRevocation;
  }

  /** Marks this replica as revoked, when the news comes from a source other than the store. */
  markRevoked(reason: string): void {
    this.#reportedRevocation = reason;
    this.#notify();
  }

  /** Accepts a state that a peer has sent directly, if the state is authentic and newer, and still lists this replica. */
  adopt(json: string): void {
    const { authority } = this.#state;
    const state = parseVerifiedAuthority(json, activeRoot(authority).pin);
    if (!state?.authority.replicas.some((one) => this.isOwn(one))) return;
    if (supersedes(lineageOf(state.authority), lineageOf(authority))) this.#take(state);
  }

  isOwn({ publicKey }: Replica): boolean {
    return publicKey === publicKeyOf(this.#keys.own);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Keeps the state in sync with the store. @returns a function that stops watching the store */
  follow(store: AuthorityStore): () => void {
    this.#store = store;
    this.#read();
    const stop = store.watch(() => this.#read());
    const stopUntrusted = store.watchUntrusted?.((json) => this.#readUntrusted(json));
    return () => {
      stop();
      stopUntrusted?.();
      void this.#file.stop();
    };
  }

  async signResources(): Promise<void> {
    await this.#store?.signResources();
  }

  /** Applies and stores a change. Changes that arrive during a write are batched into the next write. @throws MeshError */
  update(change: AuthorityUpdate): Promise<UnlockedAuthority> {
    const waiting = { ...Promise.withResolvers<UnlockedAuthority>(), change };
    this.#queue.push(waiting);
    if (!this.#isWriting) void this.#writeAll();
    return waiting.promise;
  }

  get #knowsMore(): boolean {
    const { authority } = this.#state;
    return this.#open.authority !== authority || this.#knownTrust > authority.trustVersion;
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    let storeFailure: MeshError | undefined;
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0);
      const inherited = storeFailure;
      storeFailure = undefined;
      try {
        const failures = await this.#writeWithRetries(batch, inherited);
        for (const one of batch) {
          if (failures.has(one)) one.reject(failures.get(one));
          else one.resolve(this.#open);
        }
      } catch (error) {
        if (error instanceof MeshError && error.code === "STORAGE_FAILED" && error !== inherited)
          storeFailure = error;
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isWriting = false;
  }

  async #writeWithRetries(
    batch: readonly Waiting[],
    storeFailure?: MeshError,
  ): Promise<Map<Waiting, unknown>> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#write(batch, storeFailure);
      } catch (error) {
        if (!(error instanceof MeshError) || error.code !== "ETAG_MISMATCH") throw error;
        if (attempt === MAX_ATTEMPTS)
          throw new MeshError("NOT_SYNCED", "other changes of the CA came first; retry");
        await pause(this.#options.clock, Math.random() * 10 * attempt);
      }
    }
  }

  /** @param storeFailure the previous batch's error; rethrown, because callers would time out during another write */
  async #write(
    batch: readonly Waiting[],
    storeFailure?: MeshError,
  ): Promise<Map<Waiting, unknown>> {
    const store = this.#store;
    if (store === undefined) throw new MeshError("NOT_SYNCED", "this replica is starting");
    const etag = this.#read();
    if (this.problem !== "") throw new MeshError("STORAGE_FAILED", this.problem);
    const [former, stored, knewMore] = [this.#open, this.#state, this.#knowsMore];
    const failures = new Map<Waiting, unknown>();
    let next = former;
    for (const one of batch) {
      try {
        next = await one.change(next);
      } catch (error) {
        failures.set(one, error);
      }
    }
    const isSame = next.authority === former.authority;
    if (isSame && (!this.isUnshared || failures.size === batch.length)) return failures;
    if (storeFailure !== undefined) throw storeFailure;
    const state = isSame && !knewMore ? stored : this.#signed(next, stored);
    if (stored.authority.mode !== "strict" && former.authority.mode === "strict")
      await store.signResources();
    await store.write(state.stored, etag);
    this.#take(state);
    // Wait for the local file, because CLI commands on this machine may read it next.
    await this.#saved;
    return failures;
  }

  #signed({ authority, secrets }: UnlockedAuthority, former: SignedAuthority): SignedAuthority {
    const passedMs = Math.max(authority.passedMs ?? 0, this.passedMs);
    const next = trimHolders(trimRegions({ ...authority, passedMs }));
    const wallMs = this.#options.clock.wallMs();
    return signAuthorityState(
      withNextVersion(next, former.authority, wallMs, this.#knownTrust),
      secrets,
    );
  }

  /** Reads and merges the stored state. @returns its etag */
  #read(): string {
    const { json = "", etag = "" } = this.#store?.read() ?? {};
    const { authority } = this.#state;
    if (json === JSON.stringify(this.#state.stored)) this.#stored = "same";
    else {
      const state = parseVerifiedAuthority(json, activeRoot(authority).pin);
      const isForeign = state === undefined && json !== "" && !json.includes(authority.id);
      this.#stored = isForeign ? "foreign" : "stale";
      if (state !== undefined) this.#take(state);
      else this.#readFormerRoot(json);
    }
    return etag;
  }

  /**
   * Merges the CA state from an untrusted store, for example after a restore of another stream's backup. The state's
   * own signature is verified.
   */
  #readUntrusted(json: string): void {
    const state = parseVerifiedAuthority(json, activeRoot(this.#state.authority).pin);
    if (state === undefined) this.#readFormerRoot(json);
    else this.#take(state);
    this.#read();
  }

  /**
   * Merges revocations from a state that an earlier root signed. A replica writes such a state if it was restored from
   * a backup made before a rotation.
   */
  #readFormerRoot(json: string): void {
    const { pin } = this.#state.authority.roots.find(({ state }) => state !== "dead") ?? {};
    const state = pin === undefined ? undefined : parseVerifiedAuthority(json, pin);
    if (state !== undefined) this.#add(revocationStateOf(state.authority));
  }

  #add(refusals: RevocationState): void {
    this.#knownTrust = Math.max(this.#knownTrust, refusals.trustVersion);
    const authority = mergeRevocationState(this.#open.authority, refusals);
    if (authority === this.#open.authority) return;
    this.#options.log.warn({}, RECALLED);
    this.#open = { ...this.#open, authority };
    this.#notify();
  }

  #take(state: SignedAuthority): void {
    const former = this.#state.authority;
    if (!isLater(state.authority, former)) {
      // Keep this older state's revocations: it may have diverged in a restore, and is about to be overwritten.
      this.#add(revocationStateOf(state.authority));
      return;
    }
    this.#stored = "same";
    if (state.stored.body === this.#state.stored.body) return;
    const secrets = this.#secretsIn(state);
    const refusals = revocationStateOf(this.#open.authority);
    this.#isRemoved = secrets === undefined;
    this.#knownTrust = Math.max(this.#knownTrust, former.trustVersion);
    this.#state = state;
    this.#open = {
      authority: this.#paused(mergeRevocationState(state.authority, refusals)),
      secrets: secrets ?? { ...this.#open.secrets, rootKey: "", busKeys: {} },
    };
    const saving = this.#file.save();
    // During a write, notify listeners only when the response is ready, because they cancel revoked holders' calls.
    if (this.#isWriting) this.#saved = this.#atMostPatience(saving).then(() => this.#notify());
    else this.#notify();
  }

  #paused(authority: Authority): Authority {
    return withLinksPaused(authority, this.#options.restoredLinks ?? []);
  }

  #atMostPatience(saving: Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#options.clock.after(SAVE_PATIENCE_MS, resolve);
    return Promise.race([promise, saving]).finally(cancel);
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  #secretsIn({ authority }: SignedAuthority): CaSecrets | undefined {
    const { own, next } = this.#keys;
    const secrets = next === undefined ? undefined : secretsFor(authority, next);
    if (next === undefined || secrets === undefined) return secretsFor(authority, own);
    this.#keys = { own: next, next: undefined };
    this.#nextKey = undefined;
    return secrets;
  }
}

/** Whether `one` is at least as new as `other`. Roots count before versions, because a rotation may run offline. */
function isLater(one: Authority, other: Authority): boolean {
  const byHistory = compareHistories(lineageOf(one), lineageOf(other));
  if (byHistory !== 0) return byHistory > 0;
  const { pin } = activeRoot(one);
  if (pin === activeRoot(other).pin) return one.version >= other.version;
  return !other.roots.some((root) => root.pin === pin);
}

const RECALLED =
  "a member or JetStream knows of revocations, deleted tokens or a strict mode that this replica lacked, as after a restore; they are in force again";

const REMOVED =
  "this replica was revoked; move the file `authority` out of its state directory, and start it with WEIR_JOIN set to a new token";

const FOREIGN =
  "the replicas on this NATS share the CA of another `weir init`; run that on one replica only: here, move the file `authority` out of the state directory, and start with WEIR_JOIN set to a token of `weir token create --role replica`";
