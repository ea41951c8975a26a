import { type ServiceError, status } from "@grpc/grpc-js";
import {
  Compare_CompareTarget,
  Event_EventType,
  type KeyValue,
  type WatchResponse,
} from "../../../../gen/etcd/rpc.ts";
import { hash64 } from "../../../../shared/core/hash.ts";
import { describeNetworkError } from "../../../../shared/grpc/client/api-error.ts";
import type { ChannelAccess } from "../../../../shared/grpc/client/channel-access.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import {
  type ExternalRegistry,
  FORBIDDEN_RETRY_MS,
  type StoreFolder,
  type StoreListener,
  type StoreSession,
} from "../../entry-store.ts";
import { CALL_TIMEOUT_MS, EtcdClient, type EtcdUser } from "./etcd-calls.ts";

/**
 * How long entries survive while no mirror runs, which gives an operator time to restart it. If an instance dies in the
 * meantime, etcd's clients connect to another instance.
 */
const LEASE_S = 3_600n;
const RENEW_MS = 60_000;

export interface EtcdStoreOptions {
  /** `host:port` of each server. Each new session uses the next server. */
  readonly servers: readonly string[];
  readonly access: ChannelAccess;
  readonly user: EtcdUser | undefined;
  readonly clock: Clock;
}

/** Requires etcd 3.4 or newer. */
export function etcdStore(options: EtcdStoreOptions): ExternalRegistry {
  let sessions = 0;
  return {
    open(folders, listener) {
      const address = options.servers[sessions++ % options.servers.length] ?? "";
      return new EtcdSession(address, options, folders, listener);
    },
  };
}

class EtcdSession implements StoreSession {
  readonly #address: string;
  readonly #options: EtcdStoreOptions;
  readonly #listener: StoreListener;
  readonly #calls: EtcdClient;
  /** The revision in which each key last changed. */
  readonly #revisions = new Map<string, bigint>();
  readonly #cancels: (() => void)[] = [];
  /** The folders that the user may not read. */
  readonly #forbidden = new Set<StoreFolder>();
  #isOver = false;
  #isClosed = false;

  constructor(
    address: string,
    options: EtcdStoreOptions,
    folders: readonly StoreFolder[],
    listener: StoreListener,
  ) {
    this.#address = address;
    this.#options = options;
    this.#listener = listener;
    this.#calls = new EtcdClient(address, options.access);
    this.#cancels.push(
      repeatEvery(options.clock, FORBIDDEN_RETRY_MS, () => this.#retryForbidden()),
    );
    this.#start(folders).catch((error: unknown) => this.#failed(error));
  }

  async put(folder: StoreFolder, name: string, value: string): Promise<void> {
    const key = Buffer.from(`${folder.path}/${name}`);
    const request = { key, value: Buffer.from(value), lease: leaseOf(folder) };
    await this.#calls.call(this.#calls.kv.put.bind(this.#calls.kv), request);
  }

  async remove(folder: StoreFolder, name: string): Promise<void> {
    const text = `${folder.path}/${name}`;
    const key = Buffer.from(text);
    const modRevision = this.#revisions.get(text) ?? 0n;
    await this.#calls.call(this.#calls.kv.txn.bind(this.#calls.kv), {
      compare: [
        {
          target: Compare_CompareTarget.MOD,
          key,
          targetUnion: { $case: "modRevision", value: modRevision },
        },
      ],
      success: [{ request: { $case: "requestDeleteRange", value: { key } } }],
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#release();
  }

  #release(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    for (const cancel of this.#cancels) cancel();
    this.#calls.close();
  }

  async #start(folders: readonly StoreFolder[]): Promise<void> {
    const { user } = this.#options;
    if (user !== undefined) await this.#calls.logIn(user);
    for (const folder of folders) {
      await this.#followIfAllowed(folder);
    }
  }

  #retryForbidden(): void {
    for (const folder of this.#forbidden)
      this.#followIfAllowed(folder).catch((error: unknown) => this.#failed(error));
    this.#forbidden.clear();
  }

  async #followIfAllowed(folder: StoreFolder): Promise<void> {
    await this.#follow(folder).catch((error: ServiceError) => {
      if (error.code !== status.PERMISSION_DENIED || this.#isOver) throw error;
      this.#forbidden.add(folder);
      this.#listener.refused?.(folder, error.details);
    });
  }

  async #follow(folder: StoreFolder): Promise<void> {
    const range = rangeOf(folder);
    const { kv, watch, metadata } = this.#calls;
    const { header, kvs } = await this.#calls.call(kv.range.bind(kv), range);
    if (!folder.isNeverFilled) await this.#keepLease(folder);
    if (this.#isOver) return;
    const entries = new Map<string, string>();
    for (const one of kvs) this.#apply(entries, folder, one, false);
    this.#listener.listed(folder, new Map(entries));

    const stream = watch.watch(metadata);
    this.#cancels.push(() => stream.cancel());
    stream.on("error", (error) => this.#failed(error));
    stream.on("end", () => this.#failed(new Error("the server ended the watch")));
    stream.on("data", ({ canceled, cancelReason, events }: WatchResponse) => {
      if (this.#isOver) return;
      if (canceled) this.#failed(new Error(cancelReason || "the server cancelled the watch"));
      for (const { type, kv: one } of events)
        if (one !== undefined) this.#apply(entries, folder, one, type === Event_EventType.DELETE);
      if (events.length > 0 && !this.#isOver) this.#listener.listed(folder, new Map(entries));
    });
    const startRevision = (header?.revision ?? 0n) + 1n;
    stream.write({
      requestUnion: { $case: "createRequest", value: { ...range, startRevision } },
    });
  }

  #apply(
    entries: Map<string, string>,
    { path }: StoreFolder,
    { key, value, modRevision }: KeyValue,
    isGone: boolean,
  ): void {
    const text = key.toString();
    const name = text.slice(path.length + 1);
    if (isGone) {
      entries.delete(name);
      this.#revisions.delete(text);
      return;
    }
    entries.set(name, value.toString());
    this.#revisions.set(text, modRevision);
  }

  /** Creates or renews the lease that a folder's mirrors share, so entries persist while any mirror runs. */
  async #keepLease(folder: StoreFolder): Promise<void> {
    if (this.#isOver) return;
    const { lease } = this.#calls;
    if (!(await this.#calls.withValidToken(() => this.#renew(leaseOf(folder))))) {
      const grant = { ID: leaseOf(folder), TTL: LEASE_S };
      await this.#calls.call(lease.leaseGrant.bind(lease), grant).catch((error: ServiceError) => {
        // Another mirror created the lease first.
        if (error.code !== status.FAILED_PRECONDITION) throw error;
      });
    }
    const again = (): void =>
      void this.#keepLease(folder).catch((error: unknown) => this.#failed(error));
    if (!this.#isOver) this.#cancels.push(this.#options.clock.after(RENEW_MS, again));
  }

  /** @returns whether the lease exists */
  #renew(id: bigint): Promise<boolean> {
    const stream = this.#calls.lease.leaseKeepAlive(this.#calls.metadata, {
      deadline: Date.now() + CALL_TIMEOUT_MS,
    });
    return new Promise((resolve, reject) => {
      stream.on("error", reject);
      stream.on("end", () => reject(new Error("the server did not renew the lease")));
      stream.on("data", ({ TTL }: { readonly TTL: bigint }) => {
        resolve(TTL > 0n);
        stream.end();
      });
      stream.write({ ID: id });
    });
  }

  #failed(error: unknown): void {
    if (this.#isOver) return;
    this.#release();
    const { details = "", message } = error as Partial<ServiceError> & Error;
    const known = details || message;
    void this.#options.access.explain(this.#address, known).then((why) => {
      if (!this.#isClosed)
        this.#listener.ended(why?.message ?? `${this.#address}: ${describeNetworkError(known)}`);
    });
  }
}

/** Derives the lease id from the folder, so that all mirrors of the folder use the same lease. */
function leaseOf({ path, mark }: StoreFolder): bigint {
  return BigInt.asUintN(63, hash64(`${path}/${mark}`)) | 1n;
}

/** The range of keys under the folder. `0` is the character that follows `/` in ASCII. */
function rangeOf({ path }: StoreFolder) {
  return { key: Buffer.from(`${path}/`), rangeEnd: Buffer.from(`${path}0`) };
}
