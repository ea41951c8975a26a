/** Runs a drawn graph: one agent and one application process for each machine, unless a trial needs an instance apart. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Program } from "../harness/stage.ts";
import { ApplicationProcess } from "./application-process.ts";
import type { Call, CallRecord, Defect, InstanceOrder, Method } from "./application-protocol.ts";
import { DATABASE, type Graph, type Service, VISITORS } from "./graph.ts";
import type { Operator } from "./operator.ts";
import type { Site } from "./site.ts";

const APPLICATION = fileURLToPath(new URL("application.ts", import.meta.url));

/** A service's port is the base plus its index. Ports cannot conflict, because each machine has its own network. */
const PORTS = {
  control: 7000,
  instance: 8000,
  admin: 15000,
  visitors: 15001,
  agent: 16000,
  database: 16100,
};

/** The admin port of the agent that runs an application as its command. */
const WRAPPER_ADMIN = 14900;

const SERVICES_PER_TOKEN = 16;

const FIRST_VERSION = "v1.4.2";

/** `process` gives an instance its own process. `command` runs that process as `weir agent -- COMMAND`. */
export type Isolation = "process" | "command";

/** The service whose first instance runs apart. */
export interface Apart {
  readonly service: string;
  readonly isolation: Isolation;
}

export interface Instance {
  readonly id: string;
  readonly service: Service;
  readonly machine: string;
  readonly port: number;
  readonly version: string;
  readonly process: ApplicationProcess;
  /** The instance's own agent, with the isolation `command`. */
  readonly wrapper?: Program;
  isListed: boolean;
  defect: Defect | undefined;
}

/** Calls that visitors send to one service, in total from all machines. */
export interface Load {
  readonly service: Service;
  readonly method: Method;
  readonly perSecond: number;
  readonly timeoutMs?: number;
}

interface Host {
  readonly process: ApplicationProcess;
  readonly services: readonly Service[];
  readonly token: string;
  agent?: Program;
}

export class Shop {
  readonly graph: Graph;
  /** Everything that the applications have reported. */
  readonly records: CallRecord[] = [];
  readonly #site: Site;
  readonly #operator: Operator;
  readonly #hosts = new Map<string, Host>();
  readonly #processes: ApplicationProcess[] = [];
  readonly #instances = new Set<Instance>();
  readonly #loads = new Set<Load>();
  readonly #counts = new Map<Service, number>();
  #nextPort = PORTS.instance;

  constructor(site: Site, operator: Operator, graph: Graph) {
    this.#site = site;
    this.#operator = operator;
    this.graph = graph;
  }

  /** Starts all applications and agents, and waits until they serve. */
  async start(apart: Apart | undefined): Promise<void> {
    const isolationOf = (service: Service, machine: string): Isolation | undefined =>
      service.name === apart?.service && machine === service.machines[0]
        ? apart.isolation
        : undefined;
    const tokenFor = (services: readonly Service[]): Promise<string> =>
      this.#operator.joinToken([VISITORS, ...services.map(({ name }) => name)]);
    const all = this.graph.services;
    const commonToken = all.length < SERVICES_PER_TOKEN ? await tokenFor(all) : undefined;
    for (const machine of this.graph.machines) {
      const services = this.graph.services.filter(
        (one) => one.machines.includes(machine) && isolationOf(one, machine) !== "command",
      );
      const process = this.#startProcess(machine);
      const token = commonToken ?? (await tokenFor(services));
      this.#hosts.set(machine, { process, services, token });
    }
    const wrapped: Pick<Instance, "service" | "machine">[] = [];
    for (const service of this.graph.services)
      for (const machine of service.machines) {
        const isolation = isolationOf(service, machine);
        if (isolation === "command") wrapped.push({ service, machine });
        else this.#add(service, machine, isolation && { process: this.#startProcess(machine) });
      }
    await Promise.all(this.#processes.map((one) => one.waitUntilStarted()));
    await this.#sendOrders();
    for (const [machine, host] of this.#hosts) {
      const args = ["agent", "--config", this.#writeSettings(machine)];
      host.agent = this.#site.start(machine, `${machine}-agent`, this.#operator.main, args);
    }
    for (const { process } of this.#hosts.values()) await process.waitUntilServing(PORTS.admin);
    // These come last, because such an agent waits for the endpoints of its upstreams.
    for (const { service, machine } of wrapped) await this.startUnderAgent(service, machine);
  }

  /** Returns the instances in the order of the service's machines. */
  instancesOf(service: Service): Instance[] {
    const own = [...this.#instances].filter((one) => one.service === service);
    return service.machines.flatMap((machine) => own.filter((one) => one.machine === machine));
  }

  /** Fetches the applications' new records. */
  async collect(): Promise<void> {
    await Promise.all(this.#processes.map((one) => one.exchange()));
  }

  /** @returns a function that ends the load */
  async addLoad(load: Load): Promise<() => Promise<void>> {
    this.#loads.add(load);
    await this.#sendOrders();
    return () => {
      this.#loads.delete(load);
      return this.#sendOrders();
    };
  }

  async spoil(instances: readonly Instance[], defect: Defect): Promise<void> {
    for (const instance of instances) instance.defect = defect;
    await this.#sendOrders();
  }

  /** Starts an instance beside the others of its machine, and optionally retires one in the same reload. */
  async launch(
    { service, machine }: Pick<Instance, "service" | "machine">,
    release: Partial<Pick<Instance, "version" | "defect">> = {},
    replaced?: Instance,
  ): Promise<Instance> {
    const instance = this.#add(service, machine, release);
    await this.#sendOrders();
    await (replaced ? this.retire(replaced) : this.#reload(machine));
    return instance;
  }

  /** Lets the instance's agent drain it, and then stops it. */
  async retire(instance: Instance): Promise<void> {
    instance.isListed = false;
    if (instance.wrapper === undefined) await this.#reload(instance.machine);
    else {
      instance.process.forget();
      instance.wrapper.signal("SIGTERM");
      await instance.wrapper.exited;
    }
    this.#instances.delete(instance);
    await this.#sendOrders();
  }

  /** Starts an instance as `weir agent -- COMMAND`. A machine can have one such instance. */
  async startUnderAgent(
    service: Service,
    machine: string,
    version = FIRST_VERSION,
  ): Promise<Instance> {
    const { process: application, args } = this.#newProcess(machine);
    const instance = this.#add(service, machine, {
      process: application,
      version,
      isListed: false,
    });
    const { listen, upstream } = this.#programOf(service);
    const path = this.#write(instance.id, {
      join: await this.#operator.joinToken([service.name]),
      admin: `127.0.0.1:${WRAPPER_ADMIN}`,
      listen,
      upstream,
      instances: [{ service: service.name, ...settingsOf(instance) }],
    });
    const command = ["agent", "--config", path, "--", process.execPath, APPLICATION, ...args];
    Object.assign(instance, {
      wrapper: this.#site.start(machine, instance.id, this.#operator.main, command),
    });
    await application.waitUntilStarted();
    await this.#sendOrder(application);
    await application.waitUntilServing(WRAPPER_ADMIN);
    return instance;
  }

  async powerOff(machine: string): Promise<void> {
    for (const one of this.#instances) if (one.machine === machine) one.process.forget();
    this.#hostOf(machine).process.forget();
    await this.#site.powerOff(machine);
  }

  /** Ends the applications that run under agents, which a killed agent would leave behind. */
  close(): void {
    for (const { wrapper, process } of this.#instances) if (wrapper) process.signal("SIGKILL");
  }

  #hostOf(machine: string): Host {
    const host = this.#hosts.get(machine);
    if (host === undefined) throw new Error(`${machine} runs no applications`);
    return host;
  }

  #newProcess(machine: string): { process: ApplicationProcess; args: string[] } {
    const { ip } = this.#site.machine(machine);
    const port = PORTS.control + this.#processes.length;
    const process = new ApplicationProcess(ip, port, this.records);
    this.#processes.push(process);
    return { process, args: [machine, ip, String(port)] };
  }

  #startProcess(machine: string): ApplicationProcess {
    const { process, args } = this.#newProcess(machine);
    this.#site.start(machine, `${machine}-applications`, APPLICATION, args);
    return process;
  }

  #add(service: Service, machine: string, own: Partial<Instance> = {}): Instance {
    const number = (this.#counts.get(service) ?? 0) + 1;
    this.#counts.set(service, number);
    const instance = {
      id: `${service.name}-${number}`,
      service,
      machine,
      port: this.#nextPort++,
      version: FIRST_VERSION,
      process: this.#hostOf(machine).process,
      isListed: true,
      defect: undefined,
      ...own,
    };
    this.#instances.add(instance);
    return instance;
  }

  async #sendOrders(): Promise<void> {
    await Promise.all(this.#processes.map((one) => this.#sendOrder(one)));
  }

  #sendOrder(process: ApplicationProcess): Promise<void> {
    const hasVisitors = this.#hosts.values().some((host) => host.process === process);
    const loads = [...(hasVisitors ? this.#loads : [])].map(({ service, method, ...load }) => ({
      ...callOf(service, method, PORTS.visitors, load.timeoutMs),
      perSecond: load.perSecond / this.#hosts.size,
    }));
    const own = [...this.#instances].filter((one) => one.process === process);
    return process.exchange({ loads, instances: own.map((one) => this.#orderOf(one)) });
  }

  #orderOf({ id, service, port, defect }: Instance): InstanceOrder {
    const { services } = this.graph;
    const dependencies = service.dependencies.flatMap(({ service: name, method, share }) => {
      const base = name === DATABASE ? PORTS.database : PORTS.agent;
      const callees = services.filter((one) => one.name === name);
      return callees.map((one) => ({
        ...callOf(one, method, base + services.indexOf(service)),
        share,
      }));
    });
    return { id, service: service.name, protocol: service.protocol, port, dependencies, defect };
  }

  #programOf(service: Service): { service: string; listen: string; upstream: string[] } {
    const index = this.graph.services.indexOf(service);
    const usesDatabase = service.dependencies.some((one) => one.service === DATABASE);
    return {
      service: service.name,
      listen: `127.0.0.1:${PORTS.agent + index}`,
      upstream: usesDatabase ? [`${DATABASE}=127.0.0.1:${PORTS.database + index}/tcp`] : [],
    };
  }

  #writeSettings(machine: string): string {
    const { services, token } = this.#hostOf(machine);
    const programs = services.map((service) => ({
      ...this.#programOf(service),
      instances: this.instancesOf(service)
        .filter((one) => one.machine === machine && one.isListed)
        .map(settingsOf),
    }));
    const visitors = { service: VISITORS, listen: `127.0.0.1:${PORTS.visitors}` };
    return this.#write(machine, { join: token, programs: [visitors, ...programs] });
  }

  #write(name: string, settings: object): string {
    const stateDir = join(this.#site.stage.directory, this.#site.folder, name);
    writeFileSync(`${stateDir}.yaml`, JSON.stringify({ stateDir, ...settings }));
    return `${stateDir}.yaml`;
  }

  async #reload(machine: string): Promise<void> {
    const { agent } = this.#hostOf(machine);
    if (agent === undefined) throw new Error(`the agent of ${machine} has not started`);
    const results = (): string[] =>
      readFileSync(agent.logPath, "utf8").match(/SIGHUP: (not )?reloaded.*/g) ?? [];
    const earlier = results().length;
    this.#writeSettings(machine);
    agent.signal("SIGHUP");
    const result = await waitUntil(`the agent of ${machine} reloads`, () => results()[earlier], {
      intervalMs: 300,
    });
    if (result.startsWith("SIGHUP: not")) throw new Error(`${machine}: ${result}`);
  }
}

function settingsOf({ id, port, version, service: { protocol } }: Instance): object {
  return { id, port, metadata: { version }, defaults: { protocol } };
}

/** By default, a caller waits longer than the callers that are deeper in the graph. */
function callOf(
  { name, protocol, depth }: Service,
  method: Method,
  agentPort: number,
  timeoutMs = 9_000 - 1_000 * depth,
): Call {
  return { service: name, protocol, method, agentPort, timeoutMs };
}
