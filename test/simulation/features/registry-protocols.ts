import type { ControlPlaneOptions } from "../../../src/apps/control-plane/assemble.ts";
import { openConsulListener } from "../../../src/apps/control-plane/compat/consul/consul-listener.ts";
import { eurekaApi } from "../../../src/apps/control-plane/compat/eureka/eureka-api.ts";
import type { RegistryHttpHandler } from "../../../src/apps/control-plane/compat/http/registry-http.ts";
import { nacosHttpApi } from "../../../src/apps/control-plane/compat/nacos/nacos-http.ts";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { PeerContact } from "../../../src/registry/contact.ts";
import { linearRegExp } from "../../../src/routing/schema/linear-regexp.ts";
import type { InstanceId, RegistrationId } from "../../../src/shared/core/names.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { errorToHttpAnswer } from "../../../src/shared/http/http-caller.ts";
import type { Principal } from "../../../src/shared/listener/authorizer.ts";
import { aRegisterInput, quietLog } from "../../support/control-plane/control-plane.ts";
import { defaultDatacenter } from "../../support/control-plane/datacenter.ts";
import { simProber } from "../sim-prober.ts";
import type { SimProcess } from "../sim-process.ts";
import type { SimulatedMesh } from "../world.ts";

/** The registration APIs of one replica process. */
export interface RegistrationApis {
  readonly plane: ControlPlane;
  readonly consul: RegistryHttpHandler;
  readonly eureka: RegistryHttpHandler;
  readonly nacos: RegistryHttpHandler;
}

/** The identity and address of one program process. */
export interface ProgramInstance {
  readonly service: string;
  readonly id: string;
  readonly host: string;
  readonly port: number;
}

/** The result of a registration request. After `unknown`, the program has to register again. */
export type ProtocolOutcome = "confirmed" | "unknown" | "refused";

export type ProtocolRequest = (
  ports: RegistrationApis,
  place: ProgramInstance,
) => Promise<ProtocolOutcome>;

/** A registration protocol that has no session. */
export interface RegistrationProtocol {
  readonly service: string;
  readonly register: ProtocolRequest;
  /** Omitted for programs that register once and are then probed. */
  readonly report?: ProtocolRequest;
  readonly deregister: ProtocolRequest;
}

/** The report interval. The TTL and the leases last five intervals. */
export const REPORT_INTERVAL_MS = 3_000;

export function openRegistrationApis(
  world: SimulatedMesh,
  plane: ControlPlane,
  process: SimProcess,
  { cluster }: ControlPlaneOptions,
  contact: PeerContact,
): RegistrationApis {
  const { clock } = process;
  const { registry } = plane.access;
  const tcp = simProber(world.network, world.listeners, process);
  const { api: consul } = openConsulListener({
    datacenter: defaultDatacenter,
    registry,
    clock,
    contact,
    linearRegExp,
    random: world.randomOf(`consul ${process.name}`),
    log: quietLog,
    prober: { probe: ({ host, port }, ...rest) => tcp.probe({ kind: "tcp", host, port }, ...rest) },
    records: plane.registry,
    peers: cluster,
    softwareVersion: "simulated",
    replicas: () => [],
  });
  return { plane, consul, eureka: eurekaApi(registry), nacos: nacosHttpApi(registry, clock) };
}

function callerAt({ host }: ProgramInstance): Principal {
  return { name: "anonymous", peer: `${host}:40000` };
}

async function send(
  api: RegistryHttpHandler,
  place: ProgramInstance,
  line: string,
  body?: object,
): Promise<ProtocolOutcome> {
  const [method = "", target = ""] = line.split(" ");
  const [path = "", query = ""] = target.split("?");
  const request = {
    method,
    path: path.split("/"),
    query: new URLSearchParams(query),
    accept: "",
    acceptsGzip: false,
    caller: callerAt(place),
    signal: NEVER,
    body: body === undefined ? "" : JSON.stringify(body),
  };
  const answer = await Promise.resolve(request).then(api).catch(errorToHttpAnswer);
  if (answer.status === 404 || String(answer.body).includes("20404")) return "unknown";
  if (answer.status === 400 || answer.status === 500) throw new Error(`${line}: ${answer.body}`);
  return answer.status < 300 ? "confirmed" : "refused";
}

const NEVER = new AbortController().signal;

function consul(service: string, check: (place: ProgramInstance) => object): RegistrationProtocol {
  return {
    service,
    register: (ports, place) =>
      send(ports.consul, place, "PUT v1/agent/service/register", {
        ID: place.id,
        Name: service,
        Address: place.host,
        Port: place.port,
        Check: { Status: "passing", DeregisterCriticalServiceAfter: "1m", ...check(place) },
      }),
    deregister: (ports, place) =>
      send(ports.consul, place, `PUT v1/agent/service/deregister/${place.id}`),
  };
}

const EUREKA: RegistrationProtocol = {
  service: "by-eureka",
  register: ({ eureka }, place) =>
    send(eureka, place, "POST eureka/apps/by-eureka", {
      instance: {
        instanceId: place.id,
        hostName: place.host,
        ipAddr: place.host,
        app: "by-eureka",
        port: { $: place.port, "@enabled": "true" },
        leaseInfo: { durationInSecs: 15 },
      },
    }),
  report: ({ eureka }, place) => send(eureka, place, `PUT eureka/apps/by-eureka/${place.id}`),
  deregister: ({ eureka }, place) =>
    send(eureka, place, `DELETE eureka/apps/by-eureka/${place.id}`),
};

function nacos(line: string): ProtocolRequest {
  return (ports, place) =>
    send(ports.nacos, place, `${line}?serviceName=by-nacos&ip=${place.host}&port=${place.port}`);
}

/** Wraps a unary call without a registration id, as the mirror and the Kubernetes controller send them. */
function unary(
  call: (plane: ControlPlane, place: ProgramInstance) => Promise<boolean>,
): ProtocolRequest {
  return ({ plane }, place) =>
    call(plane, place).then(
      (isKnown) => (isKnown ? "confirmed" : "unknown"),
      (error: unknown) => (errorToHttpAnswer(error).status === 404 ? "unknown" : "refused"),
    );
}

function leaseAt({ service, id }: ProgramInstance) {
  const instanceId = id as InstanceId;
  return { service: serviceKey("default", service), instanceId, registrationId: "" } as const;
}

const COPIED: RegistrationProtocol = {
  service: "by-copy",
  register: unary(async ({ access }, place) => {
    const { service, id, host, port } = place;
    const ports = [{ name: "http", port, protocol: "http1" }] as const;
    const instance = { service, id, address: { kind: "ip", value: host }, ports } as const;
    const input = aRegisterInput({
      ...instance,
      registrationId: "" as RegistrationId,
      generation: 0,
      leaseMs: 15_000,
    });
    return !access.registry.register(callerAt(place), () => input).isGone;
  }),
  report: unary(async ({ access }, place) => {
    const [result] = await access.registry.renew(callerAt(place), [leaseAt(place)]);
    return result === "renewed";
  }),
  deregister: unary(async ({ access }, place) => {
    return (await access.registry.deregister(callerAt(place), leaseAt(place))) !== "";
  }),
};

export const REGISTRATION_PROTOCOLS: readonly RegistrationProtocol[] = [
  {
    ...consul("by-ttl", () => ({ TTL: "15s" })),
    report: (ports, place) =>
      send(ports.consul, place, `PUT v1/agent/check/pass/service:${place.id}`),
  },
  consul("by-probe", ({ host, port }) => ({
    TCP: `${host}:${port}`,
    Interval: "5s",
    Timeout: "2s",
  })),
  EUREKA,
  {
    service: "by-nacos",
    register: nacos("POST nacos/v1/ns/instance"),
    report: nacos("PUT nacos/v1/ns/instance/beat"),
    deregister: nacos("DELETE nacos/v1/ns/instance"),
  },
  COPIED,
];
