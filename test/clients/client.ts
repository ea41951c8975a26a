import type { Stage } from "../e2e/harness/stage.ts";

/** A program that was written for another registry, or for DNS, and runs against Weir as it is. */
export interface Client {
  /** With its version: `python-consul 1.1.0`. */
  readonly name: string;
  /** Small and quick enough for CI. */
  readonly isSmall: boolean;
  /**
   * Installs the client in the stage's directory, starts a control plane, and lets the client register, discover, see a change, and
   * leave, as far as it can do these.
   *
   * @throws Error that says what the client did, and what was expected
   */
  run(stage: Stage): Promise<void>;
}
