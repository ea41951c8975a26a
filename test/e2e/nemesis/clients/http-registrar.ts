import type { ConfirmedCall } from "../history.ts";
import type { HttpCallOptions, HttpCallOutcome } from "../http-call.ts";
import { ZONES } from "../schedule.ts";
import { HEARTBEAT_MS, type Registrar, type RegistrarOptions } from "./registrar.ts";

type Request = HttpCallOptions & { readonly path: string };

/** The HTTP requests of the Consul or Eureka registration protocol. */
export interface RegistrationRequests {
  readonly port: "consul" | "eureka";

  readonly register: Request;
  /** The heartbeat request. Not set if the server health-checks the instance. */
  readonly report?: Request;
  readonly deregister: Request;
}

/** A client of Consul or Eureka: it tries the next replica after an error, and registers again after a 404. */
export class HttpRegistrar implements Registrar {
  isInDoubt = false;
  readonly #registrant: RegistrarOptions;
  readonly #protocol: RegistrationRequests;
  #zone: number;
  #isRegistered = false;
  #isOver = false;
  #step: Promise<unknown> = Promise.resolve();

  constructor(registrant: RegistrarOptions, protocol: RegistrationRequests) {
    this.#registrant = registrant;
    this.#protocol = protocol;
    this.#zone = registrant.zone;
    registrant.mesh.recorder.repeat(HEARTBEAT_MS, async () => {
      if (this.#isOver) return false;
      this.#step = this.#keepRegistered();
      return await this.#step;
    });
  }

  async leave(): Promise<void> {
    await this.crash();
    const { status, confirmation } = await this.#send(this.#protocol.deregister);
    if (status === 200 && !this.isInDoubt) this.#registrant.record.deregistered = confirmation;
  }

  async crash(): Promise<void> {
    this.#isOver = true;
    await this.#step;
  }

  async #keepRegistered(): Promise<void> {
    const { record, mesh } = this.#registrant;
    const { report, register, port } = this.#protocol;
    if (this.#isRegistered) {
      if (report === undefined) return;
      const { status, confirmation } = await this.#send(report);
      if (status === 200) record.reports.push(confirmation);
      if (status !== 404) return;
      // Recorded only for Consul, because in Eureka a 404 is the normal way to request re-registration.
      if (port === "consul")
        mesh.recorder.history.denials.push({ ...confirmation, port: record.port });
    }
    const { status, confirmation } = await this.#send(register);
    this.#isRegistered = status === 200 || status === 204;
    if (!this.#isRegistered) return;
    record.reports.push(confirmation);
    record.readyMs ??= confirmation.endMs;
  }

  async #send(
    request: Request,
  ): Promise<HttpCallOutcome & { readonly confirmation: ConfirmedCall }> {
    const { mesh, isPinned } = this.#registrant;
    const { port, report } = this.#protocol;
    for (let attempt = 1; ; attempt++) {
      const replica = mesh.replica(this.#zone);

      const { startMs, endMs, ...answer } = await mesh.recorder.timed(() =>
        mesh.call(replica, port, request.path, request),
      );
      if (answer.isInDoubt && request !== report) this.isInDoubt = true;
      const hasFailed = answer.status === 0 || answer.status >= 500;
      if (!hasFailed || isPinned || attempt === ZONES.length) {
        return { ...answer, confirmation: { replica: replica.name, startMs, endMs } };
      }
      this.#zone++;
    }
  }
}
