import type { Stage } from "../e2e/harness/stage.ts";

/** An unmodified third-party client of another registry, or of DNS, that is tested against Weir. */
export interface ClientUnderTest {
  /** The client's name and version, for example `python-consul 1.1.0`. */
  readonly name: string;
  /** Small and quick enough for CI. */
  readonly isSmall: boolean;
  /**
   * Installs the client in the stage's directory and starts a control plane. Then tests registration, discovery,
   * updates and deregistration, as far as the client supports them.
   * @throws Error with the actual and the expected behaviour
   */
  run(stage: Stage): Promise<void>;
}
