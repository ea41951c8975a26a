/** A process's request for permission to open one more connection, or its report that it has closed one. */
export type PermitRequest =
  | { readonly type: "want-permit"; readonly key: string; readonly limit: number }
  | { readonly type: "return-permit"; readonly key: string };

/** `share` is how many connections the process may keep while other processes wait; `undefined` if none waits. */
export type PermitNotice =
  | { readonly type: "permit"; readonly key: string }
  | { readonly type: "permit-share"; readonly key: string; readonly share: number | undefined };

/** Sends a notice to one process, and also identifies that process. Must not call the ledger synchronously. */
export type PermitNoticeSender = (notice: PermitNotice) => void;

interface Account {
  held: number;
  share: number | undefined;
}

interface PoolAccounts {
  limit: number;
  readonly accounts: Map<PermitNoticeSender, Account>;
  /** The processes that wait for a permit, in order of arrival. */
  readonly waiting: Set<PermitNoticeSender>;
}

/** Counts the connections that the processes of an agent hold to each endpoint, and grants further ones up to the limit. */
export class PermitLedger {
  readonly #pools = new Map<string, PoolAccounts>();

  received(process: PermitNoticeSender, request: PermitRequest): void {
    const { key } = request;
    const pool = this.#pools.get(key) ?? { limit: 0, accounts: new Map(), waiting: new Set() };
    const account: Account = pool.accounts.get(process) ?? { held: 0, share: undefined };
    this.#pools.set(key, pool);
    pool.accounts.set(process, account);
    if (request.type === "return-permit") account.held -= 1;
    else {
      pool.limit = request.limit;
      pool.waiting.add(process);
    }
    this.#settle(key, pool);
  }

  /** Releases the permits of a process that has exited. */
  ended(process: PermitNoticeSender): void {
    for (const [key, pool] of this.#pools) {
      pool.waiting.delete(process);
      if (pool.accounts.delete(process)) this.#settle(key, pool);
    }
  }

  #settle(key: string, pool: PoolAccounts): void {
    const { accounts, waiting } = pool;
    let free = pool.limit;
    for (const { held } of accounts.values()) free -= held;
    for (const process of waiting) {
      const account = accounts.get(process);
      if (free-- <= 0 || account === undefined) break;
      waiting.delete(process);
      account.held += 1;
      process({ type: "permit", key });
    }
    for (const [process, { held }] of accounts)
      if (held <= 0 && !waiting.has(process)) accounts.delete(process);
    if (accounts.size === 0) this.#pools.delete(key);
    tellShares(key, pool);
  }
}

/**
 * Tells each process how many connections it may keep. With fewer connections than processes, that number is 0 and the
 * processes take turns.
 */
function tellShares(key: string, { limit, accounts, waiting }: PoolAccounts): void {
  for (const [process, account] of accounts) {
    const othersWait = waiting.size > (waiting.has(process) ? 1 : 0);
    const share = othersWait && account.held > 0 ? Math.floor(limit / accounts.size) : undefined;
    if (share !== account.share) process({ type: "permit-share", key, share });
    account.share = share;
  }
}
