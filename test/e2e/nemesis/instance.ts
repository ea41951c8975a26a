import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { startAgentRegistrar } from "./clients/agent-registrar.ts";
import { HttpRegistrar } from "./clients/http-registrar.ts";
import { NacosRegistrar } from "./clients/nacos-registrar.ts";
import { consulProtocol, eurekaProtocol } from "./clients/protocols.ts";
import { LEASE_MS, type Registrar, type RegistrarOptions } from "./clients/registrar.ts";
import type { ProcessRecord, RegistrationMechanism } from "./history.ts";
import { type NemesisMesh, SERVICE_REGISTRATIONS } from "./mesh.ts";

const REGISTRARS: Readonly<
  Record<
    RegistrationMechanism,
    (registrant: RegistrarOptions, programPort: number) => Registrar | Promise<Registrar>
  >
> = {
  agent: startAgentRegistrar,
  "consul-ttl": (one) => new HttpRegistrar(one, consulProtocol(one)),
  "consul-http": (one) => new HttpRegistrar(one, consulProtocol(one)),
  eureka: (one) => new HttpRegistrar(one, eurekaProtocol(one)),
  nacos: (one) => new NacosRegistrar(one),
};

/** Where an instance registers. */
export interface Placement extends Pick<RegistrarOptions, "zone" | "isPinned"> {
  readonly service: string;
  readonly id: string;
}

/** A server that responds with the name of its service, together with its registrar. */
export interface NemesisInstance {
  readonly record: ProcessRecord;
  readonly registrar: Registrar;
  /** @returns whether the instance became ready before the run ended */
  ready(): Promise<boolean>;
  stop(how: "leave" | "crash"): Promise<void>;
}

/** Starts an instance in the test process, which every zone can reach. */
export async function startInstance(
  mesh: NemesisMesh,
  { service, id, ...where }: Placement,
): Promise<NemesisInstance> {
  const { recorder, network, stage } = mesh;
  const way = SERVICE_REGISTRATIONS[service] ?? "agent";
  const hasLease = way !== "agent" && way !== "consul-http";
  const record: ProcessRecord = {
    service,
    id,
    way,
    port: mesh.newPort(),
    startedMs: recorder.nowMs(),
    reports: [],
    ...(hasLease && { leaseMs: LEASE_MS }),
  };
  recorder.history.processes.push(record);
  const server = createServer({ keepAliveTimeout: 0 }, (_, response) => response.end(service));
  const close = () => void server.close().closeAllConnections();
  stage.onClose(close);
  await once(
    way === "agent" ? server.listen(0, "127.0.0.1") : server.listen(record.port, network.ip),
    "listening",
  );
  const registrar = await REGISTRARS[way](
    { mesh, record, ...where },
    (server.address() as AddressInfo).port,
  );
  return {
    record,
    registrar,
    async ready() {
      while (record.readyMs === undefined && !recorder.isOver) await delay(50);
      return record.readyMs !== undefined;
    },
    async stop(how) {
      record.stoppedMs = recorder.nowMs();
      await registrar[how]();
      close();
    },
  };
}
