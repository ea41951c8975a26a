import type { Caller } from "./callers.ts";
import { NacosConnection } from "./clients/nacos-connection.ts";
import type { InstanceListRecord } from "./history.ts";
import { formatHttpOutcome, type HttpCallOutcome, httpCall } from "./http-call.ts";
import { type NemesisMesh, SERVICE_NAMES, SERVICE_REGISTRATIONS } from "./mesh.ts";
import type { ZoneReplica } from "./zones.ts";

/** Each view of each service is read every four seconds. */
const PAUSE_MS = 650;

/** The timeout is generous, so that a slow response on a busy machine is not recorded as a failure. */
const READ_TIMEOUT_MS = 8_000;

type Listing = Pick<InstanceListRecord, "serving" | "failing" | "refusal" | "isPartial">;

/** One way to ask one replica or caller for the instances of a service. */
export interface InstanceListView {
  readonly viewer: string;
  readonly registry: string;
  read(service: string): Promise<Listing>;
}

interface WeirList {
  readonly isComplete?: boolean;
  readonly endpoints: readonly {
    readonly state: string;
    readonly ports: readonly { port: number }[];
  }[];
}

type ConsulList = readonly { Service: { Port: number }; Checks: readonly { Status: string }[] }[];

interface EurekaList {
  readonly application: { readonly instance: readonly { status: string; port: { $: number } }[] };
}

/** Returns a view for every registry API of every replica, and for each agent's endpoint list. */
export function viewsOf(mesh: NemesisMesh, callers: readonly Caller[]): InstanceListView[] {
  const agents = callers
    .filter(({ name }) => name !== "gateway")
    .map(({ name, adminOrigin }) => ({
      viewer: name,
      registry: "agent",
      read: (service: string) =>
        readJson(
          httpCall(`${adminOrigin}/endpoints?service=default/${service}`, {
            timeoutMs: READ_TIMEOUT_MS,
          }),
          ({ services }: { services: WeirList[] }) => weirListing(services[0] ?? { endpoints: [] }),
        ),
    }));
  return [...mesh.replicas.flatMap((replica) => registriesOf(mesh, replica)), ...agents];
}

/** Polls the services in turn and records the results in the history, until the run ends. */
export function pollView(mesh: NemesisMesh, view: InstanceListView): void {
  const { recorder } = mesh;
  let turn = 0;
  recorder.repeat(PAUSE_MS, async () => {
    const services = servicesOf(view);
    const record = await look(mesh, view, services[turn++ % services.length] ?? "");
    if (!recorder.isOver) recorder.history.views.push(record);
  });
}

/** Reads every service through every view. */
export async function readAllViews(
  mesh: NemesisMesh,
  views: readonly InstanceListView[],
): Promise<InstanceListRecord[]> {
  const records: InstanceListRecord[] = [];
  for (const service of SERVICE_NAMES)
    records.push(
      ...(await Promise.all(
        views
          .filter((view) => servicesOf(view).includes(service))
          .map((view) => look(mesh, view, service)),
      )),
    );
  return records;
}

/** In strict mode, agents refuse the clients of Eureka and Nacos, so those lists omit their instances. Consul's reader is passive. */
function servicesOf({ registry }: InstanceListView): string[] {
  const isAnonymous = registry === "eureka" || registry === "nacos";
  return SERVICE_NAMES.filter((name) => !isAnonymous || SERVICE_REGISTRATIONS[name] !== "agent");
}

async function look(
  { recorder }: NemesisMesh,
  { viewer, registry, read }: InstanceListView,
  service: string,
): Promise<InstanceListRecord> {
  return { viewer, registry, service, ...(await recorder.timed(() => read(service))) };
}

function registriesOf(mesh: NemesisMesh, replica: ZoneReplica): InstanceListView[] {
  const read = <Body>(
    port: "admin" | "consul" | "eureka",
    path: string,
    parse: (body: Body) => Listing,
  ) => readJson(mesh.call(replica, port, path, { timeoutMs: READ_TIMEOUT_MS }), parse);
  const readers: Record<string, InstanceListView["read"]> = {
    weir: (service) => read("admin", `/endpoints?service=${service}`, weirListing),
    consul: (service) =>
      read("consul", `/v1/health/service/${service}`, (list: ConsulList) =>
        listing(
          list.map(({ Service, Checks }) => [
            Service.Port,
            Checks.every(({ Status }) => Status !== "critical"),
          ]),
        ),
      ),
    eureka: (service) =>
      read("eureka", `/eureka/apps/${service.toUpperCase()}`, ({ application }: EurekaList) =>
        listing(application.instance.map(({ port, status }) => [port.$, status === "UP"])),
      ),
    nacos: nacosReader(mesh, replica),
  };
  return Object.entries(readers).map(([registry, read]) => ({
    viewer: replica.name,
    registry,
    read,
  }));
}

function nacosReader({ stage }: NemesisMesh, replica: ZoneReplica): InstanceListView["read"] {
  let connection: NacosConnection | undefined;
  stage.onClose(() => connection?.close() as undefined);
  return async (serviceName) => {
    let answer: Awaited<ReturnType<NacosConnection["ask"]>> | undefined;
    // Like Nacos clients, tries three times and reconnects when necessary.
    for (let attempt = 0; attempt < 3 && answer?.resultCode !== 200; attempt++) {
      if (connection === undefined || connection.isBroken) {
        connection?.close();
        connection = new NacosConnection(replica.address("nacos"));
      }
      answer = await connection.ask("ServiceQueryRequest", { serviceName });
    }
    const hosts = answer?.serviceInfo?.hosts;
    if (!hosts) return { ...listing([]), refusal: answer?.message ?? "no list" };
    return listing(hosts.map(({ port, healthy }) => [port, healthy]));
  };
}

async function readJson<Body>(
  call: Promise<HttpCallOutcome>,
  parse: (body: Body) => Listing,
): Promise<Listing> {
  const answer = await call;
  if (answer.status === 200) return parse(JSON.parse(answer.text));
  return answer.status === 404
    ? listing([])
    : { ...listing([]), refusal: formatHttpOutcome(answer) };
}

function weirListing({ endpoints, isComplete }: WeirList): Listing {
  const serves = (state: string) => state === "healthy" || state === "suspect";
  const list = listing(endpoints.map(({ ports, state }) => [ports[0]?.port ?? 0, serves(state)]));
  return { ...list, ...(isComplete === false && { isPartial: true }) };
}

function listing(entries: readonly (readonly [port: number, serves: boolean])[]): Listing {
  const ports = (wanted: boolean) =>
    entries.filter(([, serves]) => serves === wanted).map(([port]) => port);
  return { serving: ports(true), failing: ports(false) };
}
