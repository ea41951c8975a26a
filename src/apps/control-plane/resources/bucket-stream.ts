export interface StreamConfigAndState {
  readonly description: string;
  /** Milliseconds since 1970. */
  readonly createdMs: number;
  readonly lastRevision: number;
  readonly messageCount: number;
  /** The number of messages kept per key. A further message evicts the key's oldest. */
  readonly depth: number;
  /** Infinite when only the server or the account has a limit. */
  readonly maxBytes: number;
  /** Whether single messages can be deleted. Permanently false for a stream that an earlier release created. */
  readonly allowsRemoval: boolean;
  /** The configured number of copies, and the number that the stream's leader reports as up to date. */
  readonly copies: { readonly wanted: number; readonly current: number };
}

export interface StreamMessage {
  readonly key: string;
  readonly revision: number;
  /** `undefined` for the tombstone that `nats kv del` or `purge` leaves. */
  readonly value: string | undefined;
  /** Milliseconds since 1970. */
  readonly createdMs: number;
}

export interface PublishOptions {
  /** The expected latest revision of the key, 0 for none. If omitted, the write is unconditional. */
  readonly previous?: number;
  /** Also removes all older messages of the key, atomically. */
  readonly isAlone: boolean;
}

/** The stream behind a key-value bucket, over one connection. Promises reject with the errors of NATS. */
export interface BucketStream {
  /** Whether this NATS server has a bug: messages dropped by lowering `depth` count as used storage until a restart. */
  readonly miscountsTrimming: boolean;
  /** Fetches the stream's configuration and state. Creates a missing stream with this description. */
  facts(description: string): Promise<StreamConfigAndState>;
  /** Like `facts`, but rejects when the stream does not exist. */
  peek(): Promise<StreamConfigAndState>;
  /** Reads the first message above a revision from the stream's leader. */
  after(revision: number): Promise<StreamMessage | undefined>;
  /** Rejects a `maxBytes` for which NATS has no room. */
  update(
    change: Partial<Pick<StreamConfigAndState, "description" | "depth" | "maxBytes">>,
  ): Promise<void>;
  last(key: string): Promise<StreamMessage | undefined>;
  /** @returns the revision; `undefined` when `previous` is not the latest any more. */
  publish(key: string, value: string, options: PublishOptions): Promise<number | undefined>;
  /** Reports all stored messages, then each new one, in order. @returns a function that ends the watch. */
  follow(listener: (message: StreamMessage, isLast: boolean) => void): Promise<() => void>;
  /** Deletes a message. Requires `allowsRemoval`. Succeeds if the message does not exist. */
  remove(revision: number): Promise<void>;
  /** Removes all messages below a revision, or all of a key. */
  purge(which: { readonly below: number } | { readonly key: string }): Promise<void>;
}
