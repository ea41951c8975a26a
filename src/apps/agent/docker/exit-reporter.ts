import type { RegisteredInstance } from "../../../client/instance-report.ts";
import { describeExit, isCrash } from "../../../shared/core/application-exit.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Registration } from "./container-withdrawal.ts";
import type { Container } from "./core/container.ts";
import {
  type ContainerExit,
  findUnplannedExit,
  type WithdrawnProcess,
} from "./core/container-exit.ts";
import type { ServiceProxy } from "./service-proxies.ts";

interface EndedRegistration extends WithdrawnProcess {
  readonly proxy: ServiceProxy;
  readonly instance: RegisteredInstance;
  /** What was last reported about the exit. */
  readonly description?: string;
}

/**
 * Logs and reports how a container's registered process has ended. Docker takes the address away before it reports the
 * exit, and the deregistration does not wait for that report.
 */
export class ExitReporter {
  readonly #log: Log;
  #ended: EndedRegistration | undefined;

  constructor(log: Log) {
    this.#log = log;
  }

  /** Call before the registration is withdrawn. */
  withdrawing({ proxy, local, startedAtMs }: Registration, wallMs: number): void {
    const instance = proxy.registrationOf(local.key);
    this.#ended = instance && { proxy, instance, startedAtMs, withdrawnAtMs: wallMs };
  }

  exited(container: Container, reported: ContainerExit): void {
    const ended = this.#ended;
    const exit = ended && findUnplannedExit(container, ended, reported);
    if (ended === undefined || exit === undefined) return;
    const description = describeExit(exit);
    if (description === ended.description) return;
    this.#ended = { ...ended, exitedAtMs: reported.atMs, description };
    this.#log[isCrash(exit) ? "error" : "info"]({ container: container.name }, description);
    ended.proxy.reportExit(exit, ended.instance);
  }
}
