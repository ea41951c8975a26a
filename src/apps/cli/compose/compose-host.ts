export interface DockerResult {
  readonly isOk: boolean;
  readonly stdout: string;
  /** Also explains why `docker` could not be started. */
  readonly stderr: string;
}

/** The machine on which `weir compose` runs. */
export interface ComposeHost {
  readonly workingFolder: string;
  docker(args: readonly string[]): Promise<DockerResult>;
  exists(path: string): boolean;
  /** Returns `""` for a file that cannot be read. */
  readOptional(path: string): string;
  /** @throws MeshError INVALID_ARGUMENT if the file exists or cannot be written */
  createFile(path: string, text: string): void;
}
