import { ZONES } from "../schedule.ts";
import { NacosConnection } from "./nacos-connection.ts";
import { HEARTBEAT_MS, type Registrar, type RegistrarOptions } from "./registrar.ts";

/** The polling interval. Short, because a real Nacos client notices a closed stream immediately. */
const STEP_MS = 100;

/** A client of Nacos: when its connection fails, it opens one to the next replica, and registers again. */
export class NacosRegistrar implements Registrar {
  isInDoubt = false;
  readonly #registrant: RegistrarOptions;
  #zone: number;
  #connection: NacosConnection | undefined;
  #nextMs = 0;
  #isOver = false;
  #step: Promise<unknown> = Promise.resolve();

  constructor(registrant: RegistrarOptions) {
    this.#registrant = registrant;
    this.#zone = registrant.zone;
    const { recorder, stage } = registrant.mesh;
    stage.onClose(() => this.crash());
    recorder.repeat(STEP_MS, async () => {
      if (this.#isOver) return false;
      if (recorder.nowMs() < this.#nextMs && !this.#connection?.isBroken) return true;
      this.#step = this.#keepRegistered();
      await this.#step;
      this.#nextMs = recorder.nowMs() + HEARTBEAT_MS;
      return true;
    });
  }

  async leave(): Promise<void> {
    this.#isOver = true;
    await this.#step;
    const confirmation = await this.#change(this.#connection, "deregisterInstance");
    if (confirmation && !this.isInDoubt) this.#registrant.record.deregistered = confirmation;
    await this.crash();
  }

  async crash(): Promise<void> {
    this.#isOver = true;
    await this.#step;
    this.#connection?.close();
    this.#connection = undefined;
  }

  async #keepRegistered(): Promise<void> {
    const { mesh, record } = this.#registrant;
    const former = this.#connection;
    let confirmation = former?.isBroken ? undefined : await this.#ask(former, "HealthCheckRequest");
    if (confirmation === undefined) this.#connection = undefined;
    for (let attempt = 0; confirmation === undefined && attempt < ZONES.length; attempt++) {
      if (former !== undefined || attempt > 0) this.#zone++;
      const connection = new NacosConnection(mesh.replica(this.#zone).address("nacos"));
      const isUp = await this.#ask(connection, "ServerCheckRequest");
      confirmation = isUp && (await this.#change(connection, "registerInstance"));
      if (confirmation === undefined) connection.close();
      else this.#connection = connection;
    }
    if (former !== this.#connection) former?.close();
    if (confirmation === undefined) return;
    record.reports.push(confirmation);
    record.readyMs ??= confirmation.endMs;
  }

  async #change(connection: NacosConnection | undefined, type: string) {
    const { mesh, record } = this.#registrant;
    const instance = { ip: mesh.network.ip, port: record.port };
    const body = { type, serviceName: record.service, instance };
    const confirmation = await this.#ask(connection, "InstanceRequest", body);
    if (connection?.isBroken) this.isInDoubt = true;
    return confirmation;
  }

  async #ask(connection: NacosConnection | undefined, type: string, body?: object) {
    if (connection === undefined) return undefined;
    const { mesh } = this.#registrant;
    const { resultCode, startMs, endMs } = await mesh.recorder.timed(() =>
      connection.ask(type, body),
    );
    return resultCode === 200
      ? { replica: mesh.replica(this.#zone).name, startMs, endMs }
      : undefined;
  }
}
