import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import { loadIdentity } from "../../../src/identity/member/open-identity.ts";
import { DEFAULT_IDENTITY_DIR } from "../../../src/shared/core/trust.ts";
import { systemClock as clock } from "../../../src/shared/timing/system-clock.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { LOADED_SERVICE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import {
  createAgent,
  createReplica,
  type UpgradedAgent,
  type UpgradedReplica,
} from "./upgrade-processes.ts";
import type { Release } from "./upgrade-release.ts";

const SLOW_MS = 2_000;

/** The service's versions. Each serving agent has one instance of each. */
const VERSIONS = ["v1", "v2"];

const log = { debug() {}, info() {}, warn() {}, error() {} };

/** The resources and the security state that a replica has stored. */
export interface StoredState {
  readonly resources: readonly { readonly kind: string; readonly name: string }[];
  readonly mode: string;
  readonly revoked: readonly string[];
}

export class SecuredFleet {
  readonly stage: Stage;
  readonly replicas: UpgradedReplica[] = [];
  /** The agents of `web`, through which the load is sent. */
  readonly callers: UpgradedAgent[] = [];
  /** Agents with the instances of the service. */
  readonly servers: UpgradedAgent[] = [];
  readonly instanceIds: string[] = [];
  /** The release whose CLI the operator uses. */
  release: Release;
  #bearer: string | undefined;

  private constructor(stage: Stage, release: Release) {
    this.stage = stage;
    this.release = release;
  }

  /** Sets up a strict cluster as described in docs/tasks/security.md. */
  static async start(stage: Stage, release: Release): Promise<SecuredFleet> {
    const fleet = new SecuredFleet(stage, release);
    await fleet.#startReplicas();
    await fleet.#startAgents();
    return fleet;
  }

  /** Runs a command as the operator. @returns its output. @throws Error unless it succeeds */
  weir(args: readonly string[], at: readonly UpgradedReplica[] = this.replicas): Promise<string> {
    return this.#run([...args, "--server", at.map(({ grpc }) => grpc).join()]);
  }

  /** Applies the resources, and waits until all agents have received them. */
  async apply(resources: readonly object[], at?: readonly UpgradedReplica[]): Promise<void> {
    await writeFile(join(this.stage.directory, "resources.json"), JSON.stringify(resources));
    await this.weir(["apply", "-f", "resources.json", "--wait"], at);
  }

  /** A reader's token, for the admin ports. */
  async bearer(): Promise<string> {
    const create = ["token", "create", "--bearer", "--role=reader", "--name=checks"];
    this.#bearer ??= await this.weir(create);
    return this.#bearer;
  }

  /** Reads the replica's state with the operator's CLI, which starts two processes. */
  async readWithCli(replica: UpgradedReplica): Promise<StoredState> {
    const read = async (...args: string[]) =>
      JSON.parse(await this.weir([...args, "-o", "json"], [replica]));
    const [{ resources }, { mode, revoked }] = [await read("get"), await read("ca", "status")];
    return { resources, mode, revoked };
  }

  /** Opens the replica's gRPC API as the operator. */
  async connect({ grpc }: UpgradedReplica): Promise<ReturnType<typeof connectApi>> {
    const folder = join(this.stage.directory, DEFAULT_IDENTITY_DIR);
    const member = await loadIdentity({ addresses: [grpc], clock, log, folder });
    return connectApi(grpc, openControlPlaneAccess({ member }, clock, log));
  }

  /** Reads the replica's state through the gRPC API. */
  async readWithApi(replica: UpgradedReplica): Promise<StoredState> {
    const api = await this.connect(replica);
    try {
      const { resources } = await api.resources.listResources({ kind: "", namespace: "" });
      const { trust } = await api.identity.getAuthority({});
      return {
        resources: resources.flatMap(({ name }) => name ?? []),
        mode: trust?.mode ?? "",
        revoked: trust?.revoked ?? [],
      };
    } finally {
      api.close();
    }
  }

  async #run(args: readonly string[]): Promise<string> {
    const command = [this.release.main, ...args];
    const options = { cwd: this.stage.directory };
    return (await runCommand(process.execPath, command, options)).trim();
  }

  async #startReplicas(): Promise<void> {
    const { stage, replicas } = this;
    const nats = await NatsServerProcess.start({ hasJetStream: true });
    stage.onClose(() => nats.stop());
    await this.#run(["init", "--state-dir", "replica-1"]);
    const add = async (ids: readonly string[], joinToken?: string): Promise<void> => {
      const secured = { joinToken, bearer: () => this.bearer() };
      const added = await Promise.all(ids.map((id) => createReplica(stage, id, nats.url, secured)));
      replicas.push(...added);
      await Promise.all(added.map((replica) => replica.run(this.release)));
    };
    await add(["replica-1"]);
    const token = await this.weir(["token", "create", "--role=replica", "--uses=2"]);
    await add(["replica-2", "replica-3"], token);
  }

  async #startAgents(): Promise<void> {
    const controlPlane = this.replicas.map(({ grpc }) => grpc);
    // The join token stays in the settings after its single use.
    const agent = async (id: string, service: string, settings: object) => {
      const join = await this.weir(["token", "create", "--service", service]);
      const one = await createAgent(this.stage, id, { controlPlane, join, ...settings });
      await one.run(this.release);
      return one;
    };
    for (const id of ["server-1", "server-2"]) {
      const instances = await Promise.all(VERSIONS.map((version) => this.#instance(id, version)));
      this.servers.push(await agent(id, LOADED_SERVICE, { instances }));
    }
    for (const id of ["caller-1", "caller-2"])
      this.callers.push(await agent(id, "web", { subscribe: [LOADED_SERVICE] }));
  }

  /** Starts an HTTP server. @returns its entry for an agent's `instances` setting */
  async #instance(agent: string, version: string): Promise<object> {
    const id = `${version}-of-${agent}`;
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      response.setHeader("x-instance", id);
      const answer = () => response.end(request.headers["x-weir-caller"] ?? "");
      request
        .resume()
        .on("end", () => (request.url === "/slow" ? setTimeout(answer, SLOW_MS) : answer()));
    });
    this.instanceIds.push(id);
    const { port } = await serveLocally(server);
    const probe = { http: "/healthz", interval: "500ms", timeout: "5s" };
    return { service: LOADED_SERVICE, id, port, probe, metadata: { version } };
  }
}
