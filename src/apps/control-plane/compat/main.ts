import { proberByKind } from "../../../client/prober-by-kind.ts";
import { linearRegExp } from "../../../config/linear-regexp.ts";
import { DOOR_NAMES, type DoorAddresses, type DoorName } from "../../../core/model/door.ts";
import type { Tally } from "../../../core/model/tally.ts";
import { CONSUL_FILE } from "../../../io/file/formats.ts";
import type { StateFiles } from "../../../io/file/state-files.ts";
import { grpcProber } from "../../../io/grpc/client/grpc-prober.ts";
import { startGrpcServer } from "../../../io/grpc/server/server.ts";
import { failed } from "../../../io/http/http-caller.ts";
import { startRegistryHttp } from "../../../io/http/registry/registry-listener.ts";
import { httpProber } from "../../../io/probe/http-prober.ts";
import { tcpProber } from "../../../io/probe/tcp-prober.ts";
import { systemClock } from "../../../io/system-clock.ts";
import type { ListenerSecurity } from "../../../ports/listener-security.ts";
import type { Log } from "../../../ports/log.ts";
import type { RegistryService } from "../../../ports/registry-service.ts";
import type { ServerConfig } from "../config.ts";
import { closingWhileCutOff } from "./closing-while-cut-off.ts";
import { type ConsulDoorOptions, openConsulDoor } from "./consul/consul-door.ts";
import type { DnsCode } from "./dns/core/dns-answer.ts";
import { startDns } from "./dns/io/dns-server.ts";
import { eurekaApi } from "./eureka/eureka-api.ts";
import { nacosServices } from "./nacos/io/nacos-server.ts";
import { nacosApi } from "./nacos/nacos-api.ts";
import { nacosHttpApi } from "./nacos/nacos-http.ts";

/** A port for programs that were written for another registry. */
interface OpenDoor {
  /** `host:port` as bound. */
  readonly address: string;
  stop(): Promise<void>;
}

interface DoorsDependencies
  extends Pick<ConsulDoorOptions, "records" | "peers" | "replicas" | "contact"> {
  readonly registry: RegistryService;
  readonly security: ListenerSecurity;
  readonly log: Log;
  readonly softwareVersion: string;
  readonly stateFiles: StateFiles | undefined;
  /** Counts answers by DNS. */
  readonly dnsAnswers: Tally<DnsCode>;
}

type OpenOne = (listen: string, deps: DoorsDependencies, config: ServerConfig) => Promise<OpenDoor>;

/** By their settings. */
const DOORS: Readonly<Record<DoorName, OpenOne>> = {
  dns: (listen, { registry, dnsAnswers, replicas }) =>
    startDns(listen, registry, dnsAnswers, replicas),
  async consul(listen, { security, stateFiles, ...deps }, { advertise, registryHosts: hostNames }) {
    const prober = proberByKind({ http: httpProber, tcp: tcpProber, grpc: grpcProber });
    const baseDeps = { clock: systemClock, random: Math.random, prober, linearRegExp };
    const memory = stateFiles?.document("consul", CONSUL_FILE);
    const door = openConsulDoor({ ...baseDeps, ...deps, memory, advertise });
    const port = { name: "the Consul API", flag: "--consul", security, hostNames };
    const api = closingWhileCutOff(door.api, deps.contact, failed);
    const http = await startRegistryHttp(listen, api, port).catch(async (error: unknown) => {
      await door.stop();
      throw error;
    });
    return { address: http.address, stop: () => http.stop().then(() => door.stop()) };
  },
  eureka: (listen, { registry, security, contact }, { registryHosts: hostNames }) => {
    const port = { name: "the Eureka API", flag: "--eureka", security, hostNames };
    return startRegistryHttp(
      listen,
      closingWhileCutOff(eurekaApi(registry), contact, failed),
      port,
    );
  },
  nacos(listen, { registry, contact, security: { certificates } }) {
    const services = nacosServices(nacosApi(registry, systemClock, contact));
    return startGrpcServer(listen, services, { certificates }, undefined, "--nacos");
  },
  nacosHttp(listen, { registry, security, contact }, { registryHosts: hostNames }) {
    const port = { name: "Nacos' HTTP API", flag: "--nacos-http", security, hostNames };
    const api = closingWhileCutOff(nacosHttpApi(registry, systemClock), contact, failed);
    return startRegistryHttp(listen, api, port);
  },
};

export interface OpenDoors {
  readonly addresses: DoorAddresses;
  stop(): Promise<void>;
}

/** Opens the doors that the settings name. @throws MeshError LISTEN_FAILED */
export async function openDoors(config: ServerConfig, deps: DoorsDependencies): Promise<OpenDoors> {
  const open = new Map<string, OpenDoor>();
  const stop = async (): Promise<void> => {
    for (const door of open.values()) await door.stop();
  };
  try {
    for (const name of DOOR_NAMES) {
      const listen = config[name];
      if (listen !== undefined) open.set(name, await DOORS[name](listen, deps, config));
    }
  } catch (error) {
    await stop();
    throw error;
  }
  const addresses = Object.fromEntries(Array.from(open, ([name, { address }]) => [name, address]));
  return { addresses, stop };
}
