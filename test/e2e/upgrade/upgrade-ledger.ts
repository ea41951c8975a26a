/** Tracks the changes confirmed during an upgrade, and checks that the mesh does not lose them. */
import { createServer } from "node:http";
import { serveLocally } from "../../support/harness/local-server.ts";
import { LOADED_SERVICE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import {
  requestJsonOrThrow,
  type UpgradedAgent,
  type UpgradedReplica,
} from "./upgrade-processes.ts";

const SLOW_MS = 2_000;

interface AgentEndpoints {
  readonly services: readonly {
    readonly policy: string;
    readonly endpoints: readonly { readonly id: string; readonly state: string }[];
  }[];
}

export class UpgradeLedger {
  /** Maps each lost item to where and when it was first found missing. */
  readonly lost = new Map<string, string>();
  readonly #stage: Stage;
  readonly #instances = new Set<string>();
  readonly #drained = new Set<string>();
  readonly #policies = new Map<string, string>();
  /** The replica that owns each Consul registration, by instance id. */
  readonly #kept = new Map<string, UpgradedReplica>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  get size(): number {
    return this.#instances.size + this.#drained.size + this.#policies.size + this.#kept.size;
  }

  /** Starts an instance's HTTP server without registering it. @returns its port */
  async instance(id: string): Promise<number> {
    const server = createServer((request, response) => {
      if (request.url !== "/healthz" && this.#drained.has(id))
        this.lose(`drain of ${id}`, "it got a request");
      const answer = () => response.setHeader("x-instance", id).end("ok");
      request
        .resume()
        .on("end", () => (request.url === "/slow" ? setTimeout(answer, SLOW_MS) : answer()));
    });
    // Disables the idle timeout, which would race with requests regardless of the mesh.
    server.keepAliveTimeout = 0;
    this.#instances.add(id);
    return (await serveLocally(server)).port;
  }

  async registerWithConsul(replica: UpgradedReplica, id: string): Promise<void> {
    const Port = await this.instance(id);
    const Check = { HTTP: `http://127.0.0.1:${Port}/healthz`, Interval: "2s", Status: "passing" };
    const service = { ID: id, Name: LOADED_SERVICE, Address: "127.0.0.1", Port, Check };
    await requestJsonOrThrow(replica.consul, "/v1/agent/service/register", "PUT", service);
    this.#kept.set(id, replica);
  }

  /** Drains the instance and waits for SAFE. Any later request to the instance is recorded as a lost drain. */
  async drain({ admin }: UpgradedReplica, instance: string): Promise<void> {
    const body = { service: LOADED_SERVICE, instance };
    const answer = await requestJsonOrThrow<{ outcome: string }>(admin, "/drain", "POST", body);
    if (answer.outcome !== "safe")
      throw new Error(`the drain of ${instance}: ${JSON.stringify(answer)}`);
    this.#drained.add(instance);
  }

  async applyPolicy({ admin }: UpgradedReplica, service: string, balancing: string): Promise<void> {
    await requestJsonOrThrow(admin, "/policy", "POST", { service, balancing });
    this.#policies.set(service, balancing);
  }

  lose(what: string, where: string): void {
    if (this.lost.has(what)) return;
    this.lost.set(what, where);
    this.#stage.note(`lost: ${what}: ${where}`);
  }

  /** @returns what the replica lacks now */
  async missingAtReplica(replica: UpgradedReplica): Promise<string[]> {
    const listed = await requestJsonOrThrow<{ id: string; draining: boolean }[]>(
      replica.admin,
      `/instances?service=${LOADED_SERVICE}`,
    );
    const missing = this.#missing(new Map(listed.map(({ id, draining }) => [id, draining])));
    for (const [service, balancing] of this.#policies) {
      const policy = await requestJsonOrThrow<{ balancing?: string }>(
        replica.admin,
        `/policy?service=${service}`,
      );
      if (policy.balancing !== balancing) missing.push(`policy of ${service}`);
    }
    const kept = await requestJsonOrThrow<object>(replica.consul, "/v1/agent/services");
    for (const [id, registrar] of this.#kept)
      if (registrar === replica && !(id in kept)) missing.push(`Consul's registration of ${id}`);
    return missing;
  }

  /** @returns what the agent lacks now */
  async missingAtAgent({ admin }: UpgradedAgent): Promise<string[]> {
    const [service] = (
      await requestJsonOrThrow<AgentEndpoints>(
        admin,
        `/endpoints?service=default/${LOADED_SERVICE}`,
      )
    ).services;
    const states = (service?.endpoints ?? []).map(
      ({ id, state }) => [id, state === "draining"] as const,
    );
    const isInForce = service?.policy === this.#policies.get(LOADED_SERVICE);
    return [
      ...this.#missing(new Map(states)),
      ...(isInForce ? [] : [`policy of ${LOADED_SERVICE}`]),
    ];
  }

  #missing(isDraining: ReadonlyMap<string, boolean>): string[] {
    return [
      ...[...this.#instances].filter((id) => !isDraining.has(id)).map((id) => `instance ${id}`),
      ...[...this.#drained]
        .filter((id) => isDraining.get(id) === false)
        .map((id) => `drain of ${id}`),
    ];
  }
}
