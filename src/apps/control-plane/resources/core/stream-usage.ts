export interface StoredMessageSize {
  readonly revision: number;
  readonly bytes: number;
}

/** The sizes of the messages in a stream that keeps the latest `depth` of each key. */
export class StreamUsage {
  readonly depth: number;
  count = 0;
  /** The total size of the latest message of each key. */
  latestBytes = 0;
  /** The total size of all superseded messages. */
  replacedBytes = 0;
  /** The messages of each key, newest first. */
  readonly #keys = new Map<string, readonly StoredMessageSize[]>();

  constructor(depth: number) {
    this.depth = depth;
  }

  /** Accepts messages in any order, and duplicates. @param isAlone the message removed its key's older messages */
  add(key: string, message: StoredMessageSize, isAlone: boolean): void {
    const { revision } = message;
    const others = (this.#keys.get(key) ?? []).filter(
      (one) => one.revision > revision || (one.revision < revision && !isAlone),
    );
    const all = [...others, message].sort((a, b) => b.revision - a.revision);
    this.#set(key, all.slice(0, this.depth));
  }

  latest(key: string): StoredMessageSize | undefined {
    return this.#keys.get(key)?.[0];
  }

  forget(key: string): void {
    this.#set(key, []);
  }

  atDepth(depth: number): StreamUsage {
    const usage = new StreamUsage(depth);
    for (const [key, messages] of this.#keys) usage.#set(key, messages.slice(0, depth));
    return usage;
  }

  /** Returns the most revisions per key, up to `limit`, for which the superseded messages fit in `bytes`. */
  depthWithin(bytes: number, limit: number): number {
    return this.#depthWithin(bytes, limit, (messages, age) => messages[age]);
  }

  /** Like `depthWithin`, but assumes that keys with a full history keep receiving messages of their latest size. */
  depthToGrowWithin(bytes: number, limit: number): number {
    return this.#depthWithin(bytes, limit, (messages, age) =>
      messages.length < this.depth ? messages[age] : (messages[age] ?? messages[0]),
    );
  }

  revisionsBeyondDepth(depth: number): number[] {
    return [...this.#keys.values()].flatMap((all) => all.slice(depth).map((one) => one.revision));
  }

  /** Returns the lowest revision that would remain at `depth`; 0 for an empty stream. */
  firstWithin(depth: number): number {
    let first = 0;
    for (const messages of this.#keys.values()) {
      const revision = messages.slice(0, depth).at(-1)?.revision ?? 0;
      if (first === 0 || revision < first) first = revision;
    }
    return first;
  }

  #depthWithin(
    bytes: number,
    limit: number,
    at: (messages: readonly StoredMessageSize[], age: number) => StoredMessageSize | undefined,
  ): number {
    let sum = 0;
    for (let age = 1; age < limit; age++) {
      for (const messages of this.#keys.values()) sum += at(messages, age)?.bytes ?? 0;
      if (sum > bytes) return age;
    }
    return limit;
  }

  #set(key: string, messages: readonly StoredMessageSize[]): void {
    this.#count(this.#keys.get(key) ?? [], -1);
    this.#count(messages, 1);
    if (messages.length === 0) this.#keys.delete(key);
    else this.#keys.set(key, messages);
  }

  #count([latest, ...replaced]: readonly StoredMessageSize[], sign: 1 | -1): void {
    if (latest === undefined) return;
    this.count += sign * (1 + replaced.length);
    this.latestBytes += sign * latest.bytes;
    for (const { bytes } of replaced) this.replacedBytes += sign * bytes;
  }
}
