/** A control plane with the services of a catalog, each of which has a Route. */
import { credentials } from "@grpc/grpc-js";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { openSession, type Session } from "../../register/session.ts";
import { expectAll } from "../answers.ts";
import { Api } from "../clients/api.ts";
import { http } from "../clients/http.ts";
import type { Metered } from "../meters.ts";
import type { Setup, Stage } from "../row.ts";
import { startBackend } from "./backend.ts";
import { Catalog, idsOf, machineAddresses, type Service } from "./catalog.ts";
import type { CommandResult, Running } from "./product.ts";
import { firstVersionRouteOf, routeOf } from "./routes.ts";

const USUAL_SERVICES = 200;

export class Mesh implements Setup {
  readonly processes = new Map<string, readonly Metered[]>();
  readonly stage: Stage;
  /** The replica that all clients use. */
  readonly replica: Running;
  readonly api: Api;
  readonly catalog: Catalog;
  /** The service that was changed last. */
  changed: Service;
  /** Holds the registrations of the catalog. */
  readonly session: Session;
  readonly #addresses = new Map<string, Pick<Running, "address" | "admin">>();
  #edition = 0;

  private constructor(stage: Stage, replica: Running, catalog: Catalog, session: Session) {
    this.stage = stage;
    this.replica = replica;
    this.api = new Api(replica.address);
    this.catalog = catalog;
    this.changed = catalog.large;
    this.session = session;
    this.processes.set("replica", [replica]);
  }

  /** @param scale multiplies the number of services */
  static async fill(stage: Stage, replica: Running, scale: number = stage.scale): Promise<Mesh> {
    const machines = machineAddresses(USUAL_SERVICES * scale);
    const catalog = new Catalog(stage.random, machines, await startBackend(machines));
    const owner = { onClose: (close: () => unknown) => Fixture.current.defer(close) };
    const session = await openSession(owner, replica.address, credentials.createInsecure());
    await session.register(catalog.all.flatMap(({ instances }) => instances));
    const mesh = new Mesh(stage, replica, catalog, session);
    const routes = catalog.services.map(({ name }) => routeOf(name, 0));
    await mesh.api.apply([...routes, firstVersionRouteOf(catalog.large.name)]);
    return mesh;
  }

  /** Returns a number that no earlier change has used. */
  nextEdition(): number {
    return ++this.#edition;
  }

  /** Changes a label of one instance, so that the next answer cannot come from a cache. */
  async change(service = this.catalog.pick(this.catalog.sample)): Promise<void> {
    const instance = this.catalog.pick(service.instances);
    instance.metadata.set("build", String(this.nextEdition()));
    await this.session.register([instance]);
    this.changed = service;
  }

  addPort(name: string, address: string): void {
    this.#addresses.set(name, { address, admin: "" });
  }

  add(role: string, process: Metered & { address: string; admin?: string }): void {
    this.processes.set(role, [process]);
    this.#addresses.set(role, { admin: "", ...process });
  }

  /** Starts an agent that subscribes to all services, unless the role has one. */
  async ensureAgent(role: string, isSampled = true): Promise<void> {
    if (this.processes.has(role)) return;
    this.add(role, await this.startAgent(isSampled));
    await this.untilKnownTo(role);
  }

  /** Waits until an agent knows the present instances of all services. */
  untilKnownTo(role: string): Promise<void> {
    const ids = this.catalog.all.flatMap(idsOf);
    const knowsAll = async (): Promise<void> =>
      expectAll(await http(this.at(role).admin, "/endpoints"), ids);
    return waitUntil(knowsAll, { intervalMs: 1_000 });
  }

  startAgent(isSampled: boolean): Promise<Running> {
    const settings = { subscribe: "*" };
    return this.stage.product.startProxy("agent", this.replica.address, settings, isSampled);
  }

  /** The addresses of a process or a port that was added. */
  at(role: string): Pick<Running, "address" | "admin"> {
    const addresses = this.#addresses.get(role);
    if (addresses === undefined) throw new Error(`the mesh has no ${role}`);
    return addresses;
  }

  weir(args: readonly string[], exitCodes?: number[]): Promise<CommandResult> {
    return this.stage.product.command([...args, "--server", this.replica.address], exitCodes);
  }
}
