import type { GuardCount } from "../core/authority.ts";

/** The resource in which replicas share their authority. Its text is not trusted. */
export interface AuthorityStore {
  /** @returns `""` as the text when there is none */
  read(): { readonly json: string; readonly etag: string };
  /** @throws MeshError ETAG_MISMATCH when it changed after that read */
  write(spec: object, etag: string): Promise<unknown>;
  /** Calls `listener` after each change. @returns a function that unsubscribes. */
  watch(listener: () => void): () => void;
  /** Calls `listener` with the text in a store whose resources this replica does not take. @returns a function that unsubscribes. */
  watchUntrusted?(listener: (json: string) => void): (() => void) | undefined;
  /** Writes all other resources again, so that they are signed: strict mode ignores those of replicas that had not joined. */
  signResources(): Promise<void>;
  /** Set when replicas share the store. */
  readonly shared?: SharedGuards | undefined;
}

/** The resources that protect services, in a store that other clients may reach. */
export interface SharedGuards {
  /** Whether this run has read the store. */
  wasRead(): boolean;
  /** Whether this replica has the resources, from the store or its own disk. */
  hasCopy(): boolean;
  count(): GuardCount;
  /** Whether a replica is known that does not count their changes. */
  hasEarlierReplica(): boolean;
  /** Once no such replica is left, writes those again whose last change has no count. */
  recount(): Promise<void>;
}
