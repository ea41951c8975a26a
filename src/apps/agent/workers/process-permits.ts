import type { ConnectionPermits, PermitHolder } from "../../../proxy/relay/connection-permits.ts";
import type { PermitNotice, PermitRequest } from "./core/permit-ledger.ts";

interface PoolPermits {
  /** One entry for each permit in use. */
  readonly used: Set<{ readonly holder: PermitHolder }>;
  readonly waiting: Set<PermitHolder>;
  isAsking: boolean;
  /** Whether a newly granted permit is being offered to this process's waiting connection pools. */
  hasSpare: boolean;
  share: number | undefined;
}

/** The per-process client of `PermitLedger`. Requests one permit at a time, and returns each when its connection closes. */
export class ProcessPermits implements ConnectionPermits {
  readonly #send: (request: PermitRequest) => void;
  readonly #pools = new Map<string, PoolPermits>();

  constructor(send: (request: PermitRequest) => void) {
    this.#send = send;
  }

  take(key: string, limit: number, holder: PermitHolder): (() => void) | undefined {
    const pool = this.#pools.get(key) ?? newPool();
    this.#pools.set(key, pool);
    if (!pool.hasSpare) {
      pool.waiting.add(holder);
      if (!pool.isAsking) this.#send({ type: "want-permit", key, limit });
      pool.isAsking = true;
      return undefined;
    }
    pool.hasSpare = false;
    const permit = { holder };
    pool.used.add(permit);
    return () => {
      if (pool.used.delete(permit)) this.#return(key, pool);
    };
  }

  mustYield(key: string, isNeeded: boolean): boolean {
    const pool = this.#pools.get(key);
    return pool?.share !== undefined && (!isNeeded || pool.used.size > pool.share);
  }

  received(notice: PermitNotice): void {
    const pool = this.#pools.get(notice.key);
    if (pool === undefined) return;
    if (notice.type === "permit") return void this.#granted(notice.key, pool);
    pool.share = notice.share;
    for (const holder of new Set(Array.from(pool.used, (permit) => permit.holder)))
      holder.reclaim();
  }

  #granted(key: string, pool: PoolPermits): void {
    const holders = [...pool.waiting];
    pool.waiting.clear();
    pool.isAsking = false;
    pool.hasSpare = true;
    for (const holder of holders) holder.permitted();
    if (!pool.hasSpare) return;
    pool.hasSpare = false;
    this.#return(key, pool);
  }

  #return(key: string, pool: PoolPermits): void {
    this.#send({ type: "return-permit", key });
    if (pool.used.size === 0 && !pool.hasSpare && !pool.isAsking) this.#pools.delete(key);
  }
}

function newPool(): PoolPermits {
  return {
    used: new Set(),
    waiting: new Set(),
    isAsking: false,
    hasSpare: false,
    share: undefined,
  };
}
