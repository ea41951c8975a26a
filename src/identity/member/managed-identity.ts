import { X509Certificate } from "node:crypto";
import { Backoff } from "../../shared/core/backoff.ts";
import { hasErrorCondition } from "../../shared/core/error-condition.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { CERT_BACKDATE_MS, type MemberTrust, mergeTrust } from "../../shared/core/trust.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { repeatEvery } from "../../shared/timing/repeat.ts";
import { RetriedSave } from "../../shared/timing/retried-save.ts";
import { isIdentityMismatchError } from "../core/token-text.ts";
import type { MeshIdentity, Svid } from "../mesh-identity.ts";
import { identityInCertificate, whyDistrusted } from "../tls/peer-identity.ts";
import { type EnrolmentOptions, joinWithNewKey, renewSavedIdentity } from "./enrol.ts";
import { idAndHolderOf, type SavedIdentity, saveIdentity } from "./identity-folder.ts";
import type { JoinCredential, JoinSettings } from "./join-credential.ts";

/** How often to check whether a renewal is due. A single long timer would miss time spent in system sleep. */
const CHECK_MS = 1_000;

/** After a rotation, renewals are spread over this fraction of a certificate's lifetime to avoid a stampede. */
const SPREAD = { share: 0.1, maxMs: 30_000 };

/** The retry delay after a rejected renewal. Long, because only an operator can fix a rejection. */
const REFUSED_RETRY_MS = 60_000;

export interface ManagedIdentityOptions
  extends EnrolmentOptions,
    Pick<JoinSettings, "mayChangeServices"> {
  readonly folder: string;
  /** Used to join again if the certificate can no longer be renewed. */
  readonly token?: JoinCredential | undefined;
  /** Default: `saveIdentity`. */
  readonly save?: typeof saveIdentity;
}

/** A member's certificates and trust data. Renews certificates at half their lifetime, and saves every change. */
export class ManagedIdentity implements MeshIdentity {
  readonly #options: ManagedIdentityOptions;
  readonly #file: RetriedSave;
  readonly #listeners = new Set<() => void>();
  readonly #backoff = new Backoff(Math.random, { baseMs: 500, capMs: 15_000 });
  /** The fraction of the lifetime after which to renew, with jitter so that machines do not renew in step. */
  readonly #dueShare = 0.5 - Math.random() * 0.05;
  #saved: SavedIdentity;
  #svids: readonly [Svid, ...Svid[]];
  #renewing: Promise<void> | undefined;
  #notBeforeMs = 0;
  #isRefused = false;
  #isKeptFresh = false;
  #problem = "";
  #whyShutOut = "";

  constructor(saved: SavedIdentity, options: ManagedIdentityOptions) {
    this.#options = options;
    this.#saved = saved;
    this.#svids = svidsOf(saved);
    const { folder, log, clock, save = saveIdentity } = options;
    // Retry failed saves only after `keepFresh`, whose stop function ends them. Otherwise a command would never exit.
    const after: Clock["after"] = (delayMs, task) =>
      this.#isKeptFresh ? clock.after(delayMs, task) : () => undefined;
    const onFailure = (error: Error): void => log.warn({}, error.message);
    this.#file = new RetriedSave(
      { after },
      () => save(folder, this.#saved, options.mayChangeServices),
      onFailure,
    );
  }

  svids(): readonly [Svid, ...Svid[]] {
    return this.#svids;
  }

  trust(): MemberTrust {
    return this.#saved.trust;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Why the last renewal or save failed; `""` when neither did. */
  get problem(): string {
    return this.#problem || (this.#file.failure?.message ?? "");
  }

  /** Why peers reject this identity; `undefined` if no reason is known. */
  whyUnusable(): string | undefined {
    const [{ id, expiresAtMs }] = this.#svids;
    const own = { id, expiresAtMs, holder: idAndHolderOf(this.#saved).holder, services: [] };
    return this.#whyShutOut || whyDistrusted(own, this.trust(), this.#options.clock.wallMs());
  }

  /** The configured control plane addresses, followed by the addresses learned from replicas. */
  get addresses(): string[] {
    return [...new Set([...this.#options.addresses, ...this.#saved.replicas])];
  }

  get isDue(): boolean {
    const { generation, trust } = this.#saved;
    return generation < trust.generation || this.#needsAnyCertificate;
  }

  get #needsAnyCertificate(): boolean {
    const { issuedAtMs } = this.#saved;
    const halfMs = (this.#svids[0].expiresAtMs - issuedAtMs) * this.#dueShare;
    const ageMs = this.#options.clock.wallMs() - issuedAtMs;
    // Also renew if the clock was set back, because the certificate may then not be valid yet.
    return this.#isRefused || ageMs >= halfMs || ageMs < -Math.min(halfMs, CERT_BACKDATE_MS / 2);
  }

  /** Renews in the background whenever due. @returns a stop function, which resolves once pending saves finish */
  keepFresh(): () => Promise<void> {
    const { clock } = this.#options;
    const check = (): void => {
      if (this.isDue && clock.nowMs() >= this.#notBeforeMs) this.renew().catch(() => undefined);
    };
    this.#isKeptFresh = true;
    if (!this.#file.isSaved) void this.#file.save();
    check();
    const stop = repeatEvery(clock, CHECK_MS, check);
    return () => {
      stop();
      return this.#file.stop();
    };
  }

  /** Resolves when the new certificates are in use and saved. @throws MeshError */
  renew(): Promise<void> {
    this.#renewing ??= this.#renew().finally(() => {
      this.#renewing = undefined;
    });
    return this.#renewing;
  }

  /** Makes a renewal due after authentication with a replica failed. The renewal fixes or explains the failure. */
  markRefusedByReplica(): void {
    this.#isRefused = true;
  }

  /**
   * Applies the trust data and replica addresses from a replica. Outdated trust data is ignored.
   * @param asked the trust data that this member had when it sent the request
   */
  learn(sent: MemberTrust, replicas: readonly string[], asked = this.trust()): void {
    const former = this.#saved;
    const trust = mergeTrust(former.trust, sent, asked);
    const isNewer = trust !== former.trust;
    if (!isNewer && (replicas.length === 0 || isSameSet(replicas, former.replicas))) return;
    if (isNewer && trust.generation > former.trust.generation) {
      const lifeMs = this.#svids[0].expiresAtMs - former.issuedAtMs;
      const spreadMs = Math.min(SPREAD.maxMs, lifeMs * SPREAD.share);
      this.#notBeforeMs = this.#options.clock.nowMs() + Math.random() * spreadMs;
    }
    const known = replicas.length === 0 ? former.replicas : replicas;
    this.#replace({ ...former, replicas: known, trust });
  }

  async #renew(): Promise<void> {
    try {
      const asked = this.trust();
      const next = await this.#next();
      const { trust, joinedAt } = this.#saved;
      // A join may reach a reinitialised cluster, whose trust versions start over.
      const isJoin = idAndHolderOf(next).holder !== idAndHolderOf(this.#saved).holder;
      // Discard a certificate from before the last rotation. It would force reconnects and need renewal at once.
      if (!isJoin && next.generation < trust.generation && !this.#needsAnyCertificate)
        throw new MeshError("NOT_SYNCED", "no replica that answers has heard of the last rotation");
      this.#svids = svidsOf(next);
      this.#replace({
        ...next,
        joinedAt,
        trust: isJoin ? next.trust : mergeTrust(trust, next.trust, asked),
      });
      this.#succeeded();
    } catch (error) {
      this.#failed(error);
      throw error;
    }
    await this.#file.finished();
  }

  async #next(): Promise<SavedIdentity> {
    const { clock, log, token, transport, mayChangeServices } = this.#options;
    const enrolling = { clock, log, transport, addresses: this.addresses };
    if (token?.isAccount === true) {
      const next = await joinWithNewKey({ ...token, pin: this.#saved.trust.pin }, enrolling);
      return { ...next, replicas: this.#saved.replicas };
    }
    const saved = this.#saved;
    const renew = () => renewSavedIdentity(saved, enrolling);
    if (token === undefined) return renew();
    // The saved identity is not from this token, so the join failed at startup. Try to join again.
    if (!token.hasMade(idAndHolderOf(saved).holder))
      return joinWithNewKey(token, enrolling, mayChangeServices ? undefined : saved).catch(
        (error: Error) => (isIdentityMismatchError(error) ? Promise.reject(error) : renew()),
      );
    return renew().catch((error: MeshError) => {
      if (!hasErrorCondition(error, "EXPIRED_BEYOND_RENEWAL")) throw error;
      return joinWithNewKey(token, enrolling, saved);
    });
  }

  #succeeded(): void {
    const [{ id, expiresAtMs }] = this.#svids;
    this.#options.log.info(
      { id, until: new Date(expiresAtMs).toISOString() },
      "renewed the certificate",
    );
    this.#backoff.reset();
    this.#isRefused = false;
    this.#problem = "";
    this.#whyShutOut = "";
  }

  #failed(error: unknown): void {
    const { clock, log } = this.#options;
    const isRefusal = error instanceof MeshError && error.code === "UNAUTHENTICATED";
    this.#notBeforeMs = clock.nowMs() + (isRefusal ? REFUSED_RETRY_MS : this.#backoff.nextMs());
    const until = new Date(this.#svids[0].expiresAtMs).toISOString();
    const problem = `cannot renew the certificate, which is valid until ${until}: ${(error as Error).message}`;
    if (problem !== this.#problem) log.warn({}, problem);
    this.#problem = problem;
    // Other rejections, such as one from a replica of another cluster, do not show that peers reject this identity.
    if (hasErrorCondition(error, "HOLDER_REVOKED", "ROOT_WITHDRAWN", "TOKEN_FOR_ANOTHER_IDENTITY"))
      this.#whyShutOut = problem;
  }

  #replace(saved: SavedIdentity): void {
    const isNews = saved.trust !== this.#saved.trust || saved.key !== this.#saved.key;
    this.#saved = saved;
    void this.#file.save();
    if (isNews) for (const listener of this.#listeners) listener();
  }
}

function isSameSet(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && some.every((one) => others.includes(one));
}

function svidsOf({ certificates, key }: SavedIdentity): [Svid, ...Svid[]] {
  const svids = certificates.map((cert) => {
    const { id = "", expiresAtMs = 0 } = identityInCertificate(new X509Certificate(cert)) ?? {};
    return { id, cert, key, expiresAtMs };
  });
  return svids as [Svid, ...Svid[]];
}
