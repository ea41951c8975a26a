import type { RegistryService } from "../../../api/registry-service.ts";
import { proberByKind } from "../../../client/prober-by-kind.ts";
import { linearRegExp } from "../../../routing/schema/linear-regexp.ts";
import {
  COMPAT_LISTENER_NAMES,
  type CompatListenerAddresses,
  type CompatListenerName,
} from "../../../shared/core/compat-listeners.ts";
import type { EventCounter } from "../../../shared/core/event-counter.ts";
import type { DnsResponseCode } from "../../../shared/dns/core/dns-message.ts";
import { listenForDns } from "../../../shared/dns/dns-listener.ts";
import { CONSUL_FILE } from "../../../shared/files/formats.ts";
import { startGrpcServer } from "../../../shared/grpc/server/server.ts";
import type { AdmissionQueues } from "../../../shared/listener/admission.ts";
import type { ListenerSecurity } from "../../../shared/listener/listener-security.ts";
import type { Log } from "../../../shared/log/log.ts";
import { grpcProber } from "../../../shared/probe/grpc-prober.ts";
import { httpProber } from "../../../shared/probe/http-prober.ts";
import { tcpProber } from "../../../shared/probe/tcp-prober.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { systemClock } from "../../../shared/timing/system-clock.ts";
import type { ServerConfig } from "../config.ts";
import type { StateFiles } from "../state-files.ts";
import { type ClosedServicesOptions, followClosedServices } from "./closed-services.ts";
import { closeConnectionsWhileCutOff } from "./closing-while-cut-off.ts";
import { type ConsulListenerOptions, openConsulListener } from "./consul/consul-listener.ts";
import { OwnDatacenter } from "./datacenter.ts";
import { DnsResponder } from "./dns/io/dns-responder.ts";
import { eurekaApi } from "./eureka/eureka-api.ts";
import { startRegistryHttp } from "./http/registry-listener.ts";
import { nacosServices } from "./nacos/io/nacos-server.ts";
import { nacosApi } from "./nacos/nacos-api.ts";
import { nacosHttpApi } from "./nacos/nacos-http.ts";

interface CompatListener {
  /** `host:port` as bound. */
  readonly address: string;
  stop(): Promise<void>;
}

interface CompatDependencies
  extends Pick<ConsulListenerOptions, "records" | "peers" | "replicas" | "contact" | "datacenter"> {
  readonly registry: RegistryService;
  readonly admission: AdmissionQueues;
  readonly security: ListenerSecurity;
  readonly log: Log;
  readonly softwareVersion: string;
  readonly stateFiles: StateFiles | undefined;
  readonly dnsAnswers: EventCounter<DnsResponseCode>;
}

type OpenOne = (
  listen: string,
  deps: CompatDependencies,
  config: ServerConfig,
) => Promise<CompatListener>;

const COMPAT_LISTENERS: Readonly<Record<CompatListenerName, OpenOne>> = {
  dns: (listen, { registry, dnsAnswers, datacenter, replicas }) =>
    listenForDns(listen, "--dns", new DnsResponder(registry, dnsAnswers, datacenter, replicas)),
  async consul(listen, { security, stateFiles, ...deps }, { advertise, registryHosts: hostNames }) {
    const prober = proberByKind({ http: httpProber, tcp: tcpProber, grpc: grpcProber });
    const baseDeps = { clock: systemClock, random: Math.random, prober, linearRegExp };
    const memory = stateFiles?.document("consul", CONSUL_FILE);
    const listener = openConsulListener({ ...baseDeps, ...deps, memory, advertise });
    const port = { name: "the Consul API", flag: "--consul", security, hostNames };
    const api = closeConnectionsWhileCutOff(listener.api, deps.contact);
    const http = await startRegistryHttp(listen, api, port).catch(async (error: unknown) => {
      await listener.stop();
      throw error;
    });
    return { address: http.address, stop: () => http.stop().then(() => listener.stop()) };
  },
  eureka: (listen, { registry, security, contact }, { registryHosts: hostNames }) => {
    const port = { name: "the Eureka API", flag: "--eureka", security, hostNames };
    const api = closeConnectionsWhileCutOff(eurekaApi(registry), contact);
    return startRegistryHttp(listen, api, port);
  },
  nacos(listen, { registry, contact, admission, security: { certificates } }) {
    const services = nacosServices(nacosApi(registry, systemClock, contact));
    return startGrpcServer(listen, services, {
      admission,
      security: { certificates },
      flag: "--nacos",
    });
  },
  nacosHttp(listen, { registry, security, contact }, { registryHosts: hostNames }) {
    const port = { name: "Nacos' HTTP API", flag: "--nacos-http", security, hostNames };
    const api = closeConnectionsWhileCutOff(nacosHttpApi(registry, systemClock), contact);
    return startRegistryHttp(listen, api, port);
  },
};

export interface CompatContext
  extends Omit<CompatDependencies, "registry" | "records" | "replicas" | "contact" | "datacenter"> {
  readonly config: ServerConfig;
  readonly cleanup: CleanupStack;
  readonly plane: {
    readonly access: Pick<CompatDependencies, "registry">;
    readonly registry: CompatDependencies["records"];
    readonly watches: { readonly peers: CompatDependencies["replicas"] };
    readonly contact: CompatDependencies["contact"];
    readonly discovery: ClosedServicesOptions["discovery"];
    readonly rights: { readonly rules: { readonly mode: string } | undefined };
  };
}

/** @throws MeshError LISTEN_FAILED */
export async function openCompatListeners(
  context: CompatContext,
): Promise<{ compatListeners: CompatListenerAddresses }> {
  const { config, cleanup, plane, ...given } = context;
  const { access, registry: records, watches, contact, discovery, rights } = plane;
  const deps = {
    ...given,
    registry: access.registry,
    records,
    replicas: watches.peers,
    contact,
    datacenter: new OwnDatacenter(config.datacenter, systemClock, given.log),
  };
  const compatListeners: Partial<Record<CompatListenerName, string>> = {};
  if (COMPAT_LISTENER_NAMES.some((name) => config[name] !== undefined)) {
    const meshMode = (): string | undefined => rights.rules?.mode;
    cleanup.defer(
      followClosedServices({ discovery, registry: records, clock: systemClock, meshMode }),
    );
  }
  for (const name of COMPAT_LISTENER_NAMES) {
    const listen = config[name];
    if (listen === undefined) continue;
    const open = () => COMPAT_LISTENERS[name](listen, deps, config);
    compatListeners[name] = (await cleanup.open(open, (port) => port.stop())).address;
  }
  return { compatListeners };
}
