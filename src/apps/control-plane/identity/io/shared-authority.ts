import { MeshError } from "../../../../core/model/mesh-error.ts";
import { publicKeyOf } from "../../../../io/identity/keys.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import { pause } from "../../../../timing/pause.ts";
import { activeRoot, numbered, type Replica } from "../core/authority.ts";
import type { AuthorityStore } from "../ports/authority-store.ts";
import type { OpenAuthority } from "./roots.ts";
import {
  type ReplicaFiles,
  type SignedAuthority,
  secretsFor,
  signed,
  verified,
} from "./signed-authority.ts";

/** All replicas write one resource when a fleet starts. */
const MAX_ATTEMPTS = 30;

/** May be called again with a newer state; what it throws fails this change alone. */
export type Change = (open: OpenAuthority) => OpenAuthority | Promise<OpenAuthority>;

type Waiting = PromiseWithResolvers<OpenAuthority> & { readonly change: Change };

export interface SharedAuthorityOptions {
  readonly files: ReplicaFiles;
  readonly save: (state: SignedAuthority) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The authority as this replica knows it. It starts from the replica's own file, so that it needs no NATS, and
 * takes from the resource store only what its root, or a successor of it, has signed.
 */
export class SharedAuthority {
  readonly #options: SharedAuthorityOptions;
  readonly #listeners = new Set<() => void>();
  #state: SignedAuthority;
  #open: OpenAuthority;
  #store: AuthorityStore | undefined;
  #queue: Waiting[] = [];
  #isWriting = false;
  #isRemoved = false;
  /** The store's content is this replica's state, an earlier or forged one, or that of another `weir init`. */
  #stored: "same" | "stale" | "foreign" = "stale";

  constructor(options: SharedAuthorityOptions) {
    const { state, key } = options.files;
    const secrets = secretsFor(state.authority, key);
    if (secrets === undefined) throw new MeshError("STORAGE_FAILED", REMOVED);
    this.#options = options;
    this.#state = state;
    this.#open = { authority: state.authority, secrets };
  }

  get current(): OpenAuthority {
    return this.#open;
  }

  get signed(): SignedAuthority {
    return this.#state;
  }

  /** Whether the store should be written although nothing changed. */
  get isUnshared(): boolean {
    return this.#stored === "stale";
  }

  /** Why this replica may neither issue nor change anything; `""` when it may. */
  get problem(): string {
    if (this.#isRemoved) return REMOVED;
    return this.#stored === "foreign" ? FOREIGN : "";
  }

  /** Whether an entry of `replicas` is this replica's. */
  isOwn({ publicKey }: Replica): boolean {
    return publicKey === publicKeyOf(this.#options.files.key);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** @returns stops following */
  follow(store: AuthorityStore): () => void {
    this.#store = store;
    this.#read();
    return store.watch(() => this.#read());
  }

  async signResources(): Promise<void> {
    await this.#store?.signResources();
  }

  /** Changes that arrive during a write share the next one. @throws MeshError */
  update(change: Change): Promise<OpenAuthority> {
    const waiting = { ...Promise.withResolvers<OpenAuthority>(), change };
    this.#queue.push(waiting);
    if (!this.#isWriting) void this.#writeAll();
    return waiting.promise;
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0);
      try {
        const failures = await this.#writeWithRetries(batch);
        for (const one of batch) {
          if (failures.has(one)) one.reject(failures.get(one));
          else one.resolve(this.#open);
        }
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isWriting = false;
  }

  async #writeWithRetries(batch: readonly Waiting[]): Promise<Map<Waiting, unknown>> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#write(batch);
      } catch (error) {
        if (!(error instanceof MeshError) || error.code !== "ETAG_MISMATCH") throw error;
        if (attempt === MAX_ATTEMPTS)
          throw new MeshError("NOT_SYNCED", "other changes of the CA came first; retry");
        await pause(this.#options.clock, Math.random() * 10 * attempt);
      }
    }
  }

  async #write(batch: readonly Waiting[]): Promise<Map<Waiting, unknown>> {
    const store = this.#store;
    if (store === undefined) throw new MeshError("NOT_SYNCED", "this replica is starting");
    const etag = this.#read();
    if (this.problem !== "") throw new MeshError("STORAGE_FAILED", this.problem);
    const former = this.#open;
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
    const state = isSame
      ? this.#state
      : signed(numbered(next.authority, former.authority), next.secrets);
    await store.write(state.stored, etag);
    this.#take(state);
    return failures;
  }

  /** @returns the etag of what was read */
  #read(): string {
    const { json = "", etag = "" } = this.#store?.read() ?? {};
    const { authority } = this.#state;
    if (json === JSON.stringify(this.#state.stored)) this.#stored = "same";
    else {
      const state = verified(json, activeRoot(authority).pin);
      const isForeign = state === undefined && json !== "" && !json.includes(authority.id);
      this.#stored = isForeign ? "foreign" : "stale";
      if (state !== undefined) this.#take(state);
    }
    return etag;
  }

  #take(state: SignedAuthority): void {
    const { authority } = state;
    if (authority.version < this.#open.authority.version) return;
    this.#stored = "same";
    if (state.stored.body === this.#state.stored.body) return;
    const { files, save, log } = this.#options;
    const secrets = secretsFor(authority, files.key);
    this.#isRemoved = secrets === undefined;
    this.#state = state;
    this.#open = {
      authority,
      secrets: secrets ?? { ...this.#open.secrets, rootKey: "", busKeys: {} },
    };
    save(state).catch((error: Error) => log.warn({}, error.message));
    for (const listener of this.#listeners) listener();
  }
}

const REMOVED =
  "this replica was revoked; stop it, move the file `authority` out of its state directory, and start it with --join and a new token";

const FOREIGN =
  "the replicas on this NATS share the CA of another `weir init`; run that on one replica only: here, move the file `authority` out of the state directory, and start with --join and a token of `weir token create --role replica`";
