/** The resource in which replicas share their authority. Its text is not trusted. */
export interface AuthorityStore {
  /** @returns `""` as the text when there is none */
  read(): { readonly json: string; readonly etag: string };
  /** @throws MeshError ETAG_MISMATCH when it changed after that read */
  write(spec: object, etag: string): Promise<unknown>;
  /** Calls `listener` after each change. @returns a function that unsubscribes. */
  watch(listener: () => void): () => void;
  /** Writes all other resources again, so that they are signed: strict mode ignores those of replicas that had not joined. */
  signResources(): Promise<void>;
}
