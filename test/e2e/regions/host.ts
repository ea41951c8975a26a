import type { SupervisedTestProgram } from "../nemesis/supervised.ts";
import { Application } from "./application.ts";
import type { Region } from "./region.ts";
import {
  INSTANCE_IPS,
  PORTS,
  PROTOCOLS,
  REGION_NAMES,
  type ServiceName,
  servicesOf,
} from "./topology.ts";

const PORTS_PER_HOST = 10;

/** The applications of all regions share the address of the test process. */
const PORTS_PER_REGION = 1_000;

/** One agent with an instance of each service. The host's name is the id of the agent and of the instances. */
export class Host {
  readonly name: string;
  readonly region: Region;
  readonly applications: readonly Application[];
  agent!: SupervisedTestProgram;
  readonly #offset: number;

  constructor(region: Region, index: number) {
    this.name = `${region.name}-host-${index}`;
    this.region = region;
    this.#offset = index * PORTS_PER_HOST;
    this.applications = servicesOf(region.name).map(
      (service) => new Application(service, { region: region.name, host: this.name }),
    );
    region.environment.stage.onClose(() => void this.killApplications());
  }

  inboundPort(service: ServiceName): number {
    return PORTS.inbound + this.#offset + servicesOf(this.region.name).indexOf(service);
  }

  application(service: ServiceName): Application {
    return this.applications.find((one) => one.service === service) as Application;
  }

  /** Resolves when the instances are serving. */
  async start(version = "v1"): Promise<void> {
    const { region, name: id } = this;
    await this.startApplications();
    const instances = this.applications.map(({ service, port }) => ({
      service,
      id,
      ports: [{ name: "main", port, protocol: PROTOCOLS[service] }],
      defaults: { protocol: PROTOCOLS[service] },
      inbound: `${INSTANCE_IPS[region.name]}:${this.inboundPort(service)}`,
      metadata: { version },
    }));
    this.agent = await region.member("agent", id, servicesOf(region.name), {
      listen: `127.0.0.1:${PORTS.host + this.#offset}`,
      admin: region.address(PORTS.host + this.#offset + 1),
      instances,
    });
    await this.agent.start();
  }

  async startApplications(): Promise<void> {
    const { name, environment } = this.region;
    const first = PORTS.application + PORTS_PER_REGION * REGION_NAMES.indexOf(name) + this.#offset;
    await Promise.all(
      this.applications.map((one, i) => one.listen(environment.network.ip, first + i)),
    );
  }

  killApplications(): void {
    for (const application of this.applications) application.kill();
  }

  /** @returns `undefined` for SAFE, or else what the drain was waiting for */
  async drain(service: ServiceName, deadlineMs: number): Promise<string | undefined> {
    const { outcome, pending } = await this.region.call((api) =>
      api.registry.drain({ lease: this.#lease(service), deadlineMs }),
    );
    return outcome === "safe" ? undefined : JSON.stringify(pending);
  }

  async undrain(service: ServiceName): Promise<void> {
    await this.region.call((api) => api.registry.undrain({ lease: this.#lease(service) }));
  }

  #lease(service: ServiceName) {
    return { namespace: "default", service, instanceId: this.name, registrationId: "" };
  }
}
