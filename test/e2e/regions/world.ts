import type { Random } from "../../../src/shared/core/random.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { httpCall } from "../nemesis/http-call.ts";
import type { SupervisedTestProgram } from "../nemesis/supervised.ts";
import { type Caller, createAgent, createGateway, createLibrary } from "./callers.ts";
import { Host } from "./host.ts";
import { Load } from "./load.ts";
import { Observer } from "./observer.ts";
import { type Environment, joinRegions, Region } from "./region.ts";
import {
  IMPORTS,
  PORTS,
  REGION_NAMES,
  type RegionName,
  SHARED_SERVICES,
  sharingFlags,
} from "./topology.ts";

/** Regions list `web` and `reports` in `callers`, so each of the two rules alone rejects one identity. */
const ACCESS = { kind: "Access", name: "orders", spec: { allow: [{ callers: ["web", "batch"] }] } };

const DNS_RIGHTS = { kind: "Rights", name: "dns", spec: { ports: { dns: "reader/dns" } } };

interface EndpointsPage {
  readonly services: readonly {
    service: string;
    endpoints: readonly { id: string; state: string }[];
  }[];
}

/** Three joined regions with their hosts, their callers and the load. */
export class World {
  readonly environment: Environment;
  readonly observer: Observer;
  readonly regions: Readonly<Record<RegionName, Region>>;
  /** Every host of the run, including the retired hosts. */
  readonly hosts: Host[] = [];
  readonly retired = new Set<Host>();
  /** When agents were last killed in each region, by the observer's clock. */
  readonly agentsKilledAtMs = new Map<RegionName, number>();
  readonly callers: Caller[] = [];
  readonly load: Load;
  relay!: SupervisedTestProgram;

  constructor(environment: Environment, isSmall: boolean) {
    const registryFlags = [
      `--consul=${environment.network.machine("eu").ip}:${PORTS.consul}`,
      `--dns=127.0.0.1:${PORTS.dns}`,
    ];
    this.environment = environment;
    this.observer = new Observer(environment, !isSmall);
    this.load = new Load(this.callers, environment.recorder, this.observer.history);
    this.regions = {
      us: new Region(environment, "us", isSmall ? 2 : 3),
      eu: new Region(environment, "eu", 1, { flags: registryFlags }),
      edge: new Region(environment, "edge", 1),
    };
  }

  async start(random: Random): Promise<void> {
    const { us, eu, edge } = this.regions;
    // An earlier release in eu invites us and joins edge. It gets the gateway, because the library is always current.
    const either = (a: Region, b: Region): [Region, Region] =>
      random() < 0.5 && eu.release === undefined ? [a, b] : [b, a];
    const [withGateway, withLibrary] = either(us, eu);
    await Promise.all(
      [us, eu, edge].map((region) => region.found().then(() => region.apply(ACCESS, DNS_RIGHTS))),
    );
    await this.#join([either(us, eu), either(us, edge), either(eu, edge)]);
    // On a busy machine, more simultaneous starts would make the replicas miss their deadlines.
    for (let i = 0; i < 2; i++) await Promise.all(REGION_NAMES.map((name) => this.addHost(name)));
    this.callers.push(
      ...(await Promise.all([
        ...[us, eu, edge].map(createAgent),
        createGateway(withGateway),
        createLibrary(withLibrary),
      ])),
    );
    await Promise.all(this.callers.map((caller) => caller.start()));
    await waitUntil(
      "all agents list their imports",
      async () => (await this.wrongImports()).length === 0,
      { intervalMs: 250 },
    );
    await this.load.start();
  }

  hostsOf(name: RegionName): [Host, Host, ...Host[]] {
    return this.hosts.filter((host) => host.region.name === name && !this.retired.has(host)) as [
      Host,
      Host,
    ];
  }

  async addHost(name: RegionName, version?: string): Promise<Host> {
    const region = this.regions[name];
    const host = new Host(region, this.hosts.filter((one) => one.region === region).length);
    this.hosts.push(host);
    await host.start(version);
    return host;
  }

  /** Kills the callers of a region, which fails their open requests. @returns a function that starts them again */
  async killCallers(name: RegionName): Promise<() => Promise<void>> {
    const callers = this.callers.filter(({ region }) => region.name === name);
    const endFailures = this.observer.tolerate("failure", ({ from }) => from === name);
    for (const caller of callers) this.load.paused.add(caller);
    await Promise.all(callers.map((caller) => caller.kill()));
    endFailures();
    return async () => {
      await Promise.all(
        callers.map(async (caller) => {
          await caller.start();
          await caller.region.renewed(caller.name);
          this.load.paused.delete(caller);
        }),
      );
    };
  }

  /** Returns the ids of the usable endpoints that a region's calling agent lists, by service. */
  async listsOf(name: RegionName): Promise<Map<string, string[]>> {
    const { text } = await httpCall(
      `http://${this.regions[name].address(PORTS.agent + 1)}/endpoints`,
      { timeoutMs: 20_000 },
    );
    const lists = (JSON.parse(text) as EndpointsPage).services.map(
      ({ service, endpoints }): [string, string[]] => [
        service.replace("default/", ""),
        endpoints
          .filter(({ state }) => state === "healthy" || state === "suspect")
          .map(({ id }) => id),
      ],
    );
    return new Map(lists);
  }

  /** Describes the imports that do not list exactly the given hosts, which by default are the running hosts. */
  async wrongImports(
    importers: readonly RegionName[] = REGION_NAMES,
    hosts: readonly Host[] = REGION_NAMES.flatMap((name) => this.hostsOf(name)),
  ): Promise<string[]> {
    const wrong = importers.map(async (importer) => {
      const lists = await this.listsOf(importer);
      return IMPORTS[importer].flatMap((exporter) => {
        const expected = hosts
          .filter(({ region }) => region.name === exporter)
          .map(({ name }) => name)
          .sort();
        return SHARED_SERVICES.flatMap((service) => {
          const listed = lists.get(`${service}--${exporter}`)?.sort();
          return String(listed) === String(expected)
            ? []
            : `${service}--${exporter} in ${importer} lists [${listed}]`;
        });
      });
    });
    return (await Promise.all(wrong)).flat();
  }

  async #join(pairs: readonly [Region, Region][]): Promise<void> {
    const { edge } = this.regions;
    const relay = edge.address(PORTS.relay);
    this.relay = await edge.member("gateway", "edge-relay", ["relay"], {
      relay,
      admin: edge.address(PORTS.relay + 1),
    });
    await this.relay.start();
    const flagsOf = (own: RegionName, other: RegionName): string[] => [
      ...sharingFlags(own, other),
      ...(own === "edge" ? [`--relay=${relay}`] : []),
    ];
    await Promise.all(pairs.map(([inviter, joiner]) => joinRegions(inviter, joiner, flagsOf)));
  }
}
