import { readFile, writeFile } from "node:fs/promises";
import { Agent } from "node:https";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { SimulatedNetwork } from "../cluster/network.ts";
import type { Stage } from "../harness/stage.ts";
import type { RegistrationMechanism } from "./history.ts";
import {
  type HttpCallOptions,
  type HttpCallOutcome,
  httpCall,
  KEEP_ALIVE_OPTIONS,
} from "./http-call.ts";
import type { HistoryRecorder } from "./recorder.ts";
import { ZONES } from "./schedule.ts";
import { MACHINES_PER_ZONE, startZones, type Zone, type ZoneReplica } from "./zones.ts";

const SETUP_TIMEOUT_MS = 120_000;

/** The services, and how their instances register. */
export const SERVICE_REGISTRATIONS: Readonly<Record<string, RegistrationMechanism>> = {
  orders: "agent",
  ledger: "agent",
  mail: "consul-ttl",
  search: "consul-http",
  billing: "eureka",
  stock: "nacos",
};

export const SERVICE_NAMES = Object.keys(SERVICE_REGISTRATIONS);

/** A strict-mode cluster in three zones, with the operator's tokens and commands. */
export class NemesisMesh {
  readonly stage: Stage;
  readonly recorder: HistoryRecorder;
  readonly network: SimulatedNetwork;
  readonly zones: readonly Zone[];
  readonly replicas: readonly ZoneReplica[];
  /** Tokens that are created in advance, because creating a token needs NATS. */
  readonly tokens = { replica: "", bearer: "", services: "", callers: "" };
  #nextPort = 10_000;
  #tls = new Agent();

  private constructor(
    stage: Stage,
    recorder: HistoryRecorder,
    network: SimulatedNetwork,
    zones: readonly Zone[],
  ) {
    this.stage = stage;
    this.recorder = recorder;
    this.network = network;
    this.zones = zones;
    this.replicas = zones.map(({ replica }) => replica);
  }

  /** Sets up the cluster as described in docs/tasks/security.md. */
  static async start(
    stage: Stage,
    recorder: HistoryRecorder,
    serverArgs: readonly string[],
    hasOwnNats: boolean,
  ): Promise<NemesisMesh> {
    const network = SimulatedNetwork.create(stage, ZONES.length * MACHINES_PER_ZONE);
    const mesh = new NemesisMesh(
      stage,
      recorder,
      network,
      await startZones(stage, recorder, network, serverArgs, hasOwnNats),
    );
    await mesh.#found(hasOwnNats);
    if (hasOwnNats) await mesh.waitUntilRedundant();
    await mesh.#admitClients();
    return mesh;
  }

  /** The gRPC addresses of all replicas, starting with the replica of `zone`. */
  addresses(zone = 0): string[] {
    return ZONES.map((at) => this.replica(zone + at).address("grpc"));
  }

  /** @param zone wraps around at the number of zones */
  replica(zone: number): ZoneReplica {
    return this.replicas[zone % ZONES.length] as ZoneReplica;
  }

  /** Allocates a port on the network bridge's address, which no other run uses. */
  newPort(): number {
    return this.#nextPort++;
  }

  /** Runs a command as the operator. */
  command(args: readonly string[], servers = this.addresses()) {
    return this.stage.command([...args, "--server", servers.join()]);
  }

  /** Runs a command as the operator. @returns its stdout @throws Error with its stderr if it fails */
  async runCommandOrThrow(args: readonly string[], servers = this.addresses()): Promise<string> {
    const { exit, stdout, stderr } = await this.command(args, servers);
    if (exit !== 0) throw new Error(stderr.trim());
    return stdout.trim();
  }

  /** Calls a replica over TLS with a token, as Consul and Eureka clients do. */
  call(
    replica: ZoneReplica,
    port: "admin" | "consul" | "eureka",
    path: string,
    call: HttpCallOptions = {},
  ): Promise<HttpCallOutcome> {
    const { bearer } = this.tokens;
    const authorization =
      port === "eureka" ? `Basic ${btoa(`weir:${bearer}`)}` : `Bearer ${bearer}`;
    const headers = { authorization, accept: "application/json" };
    return httpCall(`https://${replica.address(port)}${path}`, {
      ...call,
      headers,
      agent: this.#tls,
    });
  }

  /** Writes `content` to a YAML file in JSON syntax. @returns the file's path */
  async file(name: string, content: object): Promise<string> {
    const path = join(this.stage.directory, `${name}.yaml`);
    await writeFile(path, JSON.stringify(content, undefined, 2));
    return path;
  }

  /** Waits until all replicas report that they are settled. */
  async settled(): Promise<void> {
    for (const replica of this.replicas) {
      await waitUntil(
        `${replica.name} is settled`,
        async () => {
          await delay(200);
          const { text } = await this.call(replica, "admin", "/status");
          return JSON.parse(text).isSettled === true;
        },
        { timeoutMs: SETUP_TIMEOUT_MS },
      );
    }
  }

  /** Replaces the token with which replicas join. */
  async renewReplicaToken(servers = this.addresses()): Promise<void> {
    this.tokens.replica = await this.#insist(
      ["token", "create", "--role=replica", "--uses=12"],
      servers,
    );
  }

  /** Waits until a self-managed cluster would survive the loss of a machine. */
  async waitUntilRedundant(): Promise<void> {
    await waitUntil(
      "the cluster would survive a loss",
      async () => {
        const text = await this.runCommandOrThrow(["members", "-o", "json"]);
        const { survivesLoss, reason } = JSON.parse(text).redundancy;
        if (survivesLoss === true) return true;
        await delay(2_000);
        throw new Error(reason);
      },
      { timeoutMs: SETUP_TIMEOUT_MS },
    );
  }

  async #found(hasOwnNats: boolean): Promise<void> {
    await this.stage.commandOutput([
      "init",
      "--state-dir",
      this.replica(0).stateDir,
      ...(hasOwnNats ? ["--cluster", "--advertise", this.replica(0).address("grpc")] : []),
    ]);
    this.#tls = new Agent({
      ...KEEP_ALIVE_OPTIONS,
      ca: await readFile(join(this.stage.directory, ".weir/identity/ca.pem")),
    });
    await this.replica(0).process.start();
    await this.renewReplicaToken();
    await Promise.all(this.replicas.slice(1).map((replica) => replica.join(this.tokens.replica)));
  }

  async #admitClients(): Promise<void> {
    const foreign = SERVICE_NAMES.filter((name) => SERVICE_REGISTRATIONS[name] !== "agent");
    const own = SERVICE_NAMES.filter((name) => SERVICE_REGISTRATIONS[name] === "agent");
    await this.renewReplicaToken();
    const options = {
      bearer: ["--bearer", "--role=reader", "--name=registries"],
      services: [...own.map((name) => `--service=${name}`), "--uses=500"],
      callers: ["--service=web", "--uses=10"],
    };
    for (const name of Object.keys(options) as (keyof typeof options)[]) {
      this.tokens[name] = await this.#insist(["token", "create", ...options[name]]);
    }
    const grant = {
      to: ["reader/registries"],
      verbs: ["register", "deregister"],
      on: ["default/*"],
    };
    const rules = SERVICE_NAMES.map((service) => ({
      matches: [{ host: `${service}.weir.test` }],
      backends: [{ service }],
    }));
    const resources = [
      {
        kind: "Rights",
        name: "registries",
        spec: { grants: [grant], ports: { nacos: "reader/registries" } },
      },
      { kind: "Route", name: "edge", spec: { rules } },
      ...foreign.map((name) => ({ kind: "Access", name, spec: { mode: "permissive" } })),
    ];
    await this.#insist(["apply", "-f", await this.file("resources", resources)]);
  }

  /** Retries a command until it succeeds, because JetStream rejects changes until it has elected its leaders. */
  #insist(args: readonly string[], servers = this.addresses()): Promise<string> {
    return waitUntil(
      `weir ${args.join(" ")}`,
      () =>
        this.runCommandOrThrow(args, servers).catch((error: unknown) =>
          delay(1_000).then(() => Promise.reject(error)),
        ),
      { timeoutMs: SETUP_TIMEOUT_MS },
    );
  }
}
