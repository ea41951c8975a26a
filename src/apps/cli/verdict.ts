/** Lets a command set a non-zero exit code without throwing, for example when a drain reaches its deadline. */
export interface CommandExitStatus {
  exitCode: number;
}
