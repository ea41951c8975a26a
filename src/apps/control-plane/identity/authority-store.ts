import type { AccessChangeCount } from "./core/authority.ts";

/** The resource through which replicas share the CA state. Its content is untrusted until verified. */
export interface AuthorityStore {
  /** @returns the stored JSON (`""` if there is none) and its etag */
  read(): { readonly json: string; readonly etag: string };
  /** @throws MeshError ETAG_MISMATCH if the resource has changed since `etag` was read */
  write(spec: object, etag: string): Promise<unknown>;
  /** @returns a function that unsubscribes */
  watch(listener: () => void): () => void;
  /** Passes `listener` the CA state from an untrusted store. @returns a function that unsubscribes */
  watchUntrusted?(listener: (json: string) => void): (() => void) | undefined;
  /** Rewrites all other resources to sign them, because strict mode ignores unsigned writes from unjoined replicas. */
  signResources(): Promise<void>;
  /** Set when replicas share the store. */
  readonly shared?: SharedAccessRules | undefined;
}

/** The access-control resources (Access, BackendTls, Rights) in a store that other NATS clients may reach. */
export interface SharedAccessRules {
  /** Whether this process has read the store since it started. */
  wasRead(): boolean;
  /** Whether this replica has the resources, from the store or its own disk. */
  hasCopy(): boolean;
  count(): AccessChangeCount;
  /** Rewrites the access-control resources that lack a change count, as earlier releases stored them. */
  recount(): Promise<void>;
}
