import type { CompatListenerAddresses } from "../../../shared/core/compat-listeners.ts";
import { joinHostPort, splitHostPort } from "../../../shared/core/host-port.ts";
import type { MigrationConfig, MirrorConfig } from "../../mirror/config.ts";

export interface ServerAddresses {
  readonly grpcAddress: string;
  readonly adminAddress: string;
  readonly compatListeners: CompatListenerAddresses;
  readonly isInitialised?: boolean;
  readonly stateDir?: string | undefined;
  readonly isTls: boolean;
}

export interface AgentAddresses {
  readonly listenAddress: string;
  readonly adminAddress: string;
  readonly isTls: boolean;
}

export function urlScheme({ isTls }: { readonly isTls: boolean }): "http" | "https" {
  return isTls ? "https" : "http";
}

export function serverBanner(addresses: ServerAddresses): string[] {
  const { grpcAddress, adminAddress, isTls } = addresses;
  return [
    `gRPC API          ${grpcAddress}`,
    `health, metrics   ${urlScheme(addresses)}://${adminAddress}`,
    `dashboard         ${urlScheme(addresses)}://${adminAddress}/`,
    ...compatListenerLines(addresses).map(([title, url]) => `${title.padEnd(18)}${url}`),
    `state directory   ${addresses.stateDir ?? "none"}`,
    "",
    "Try next, in another terminal:",
    ...(addresses.isInitialised === true ? joinLines(grpcAddress) : firstSteps(grpcAddress, isTls)),
  ];
}

function joinLines(grpcAddress: string): string[] {
  return [
    `  npx weir token create --service hello${serverFlag(grpcAddress)}`,
    "  WEIR_JOIN=TOKEN npx weir agent --service hello --port 8081",
  ];
}

function firstSteps(grpcAddress: string, isTls: boolean): string[] {
  const server = `${serverFlag(grpcAddress)}${isTls ? " --ca CA_FILE" : ""}`;
  const agentCa = isTls ? " --control-plane-tls-ca CA_FILE" : "";
  return [
    `  npx weir agent${grpcAddress === DEFAULT_GRPC ? "" : ` --control-plane ${grpcAddress}`}${agentCa}`,
    `  npx weir register hello 127.0.0.1:8081${server}`,
    `  npx weir watch --all${server}`,
  ];
}

interface MovableAgentAddresses extends AgentAddresses {
  readonly movedPorts: { readonly listen: string | undefined; readonly admin: string | undefined };
}

function moved(from: string | undefined): string {
  return from ? `   (another program uses ${from})` : "";
}

/** @param hasCommand whether the agent wraps a command; if so, no next steps are suggested */
export function agentBanner(addresses: MovableAgentAddresses, hasCommand: boolean): string[] {
  const listen = `${urlScheme(addresses)}://${addresses.listenAddress}`;
  const admin = `${urlScheme(addresses)}://${addresses.adminAddress}`;
  const curl = addresses.isTls ? "curl --cacert CA_FILE" : "curl";
  const ports = [
    `requests to services   ${listen}${moved(addresses.movedPorts.listen)}`,
    `readiness, metrics     ${admin}${moved(addresses.movedPorts.admin)}`,
  ];
  if (hasCommand) return ports;
  return [
    ...ports,
    "",
    "Try next, in another terminal:",
    `  ${curl} -H 'Host: SERVICE.weir' ${listen}/`,
    `  ${curl} ${admin}/ready`,
  ];
}

export function machineBanner(machine: {
  readonly adminAddress: string;
  readonly isTls: boolean;
  programs(): readonly { readonly service: string; readonly listen: string }[];
}): string[] {
  const url = (address: string): string => `${machine.isTls ? "https" : "http"}://${address}`;
  return [
    ...machine
      .programs()
      .filter(({ listen }) => listen !== "")
      .map(({ service, listen }) => `${`requests of ${service}`.padEnd(22)} ${url(listen)}`),
    `readiness, metrics     ${url(machine.adminAddress)}`,
  ];
}

export function gatewayBanner(
  gateway: Omit<AgentAddresses, "listenAddress"> & {
    readonly publicUrls: readonly string[];
    readonly relayAddress?: string | undefined;
  },
): string[] {
  return [
    ...gateway.publicUrls.map((url) => `public requests        ${url}`),
    ...(gateway.relayAddress ? [`relay for regions      ${gateway.relayAddress}`] : []),
    `readiness, metrics     ${urlScheme(gateway)}://${gateway.adminAddress}`,
  ];
}

export function haproxyBanner(settings: {
  readonly backends: readonly { readonly service: string; readonly backend: string }[];
  readonly sockets: readonly string[];
}): string[] {
  const { backends, sockets } = settings;
  return backends.map(
    ({ service, backend }) =>
      `${service}: its instances are servers of backend ${backend} at ${sockets.join(", ")}`,
  );
}

export function demoBanner(): string[] {
  return [
    "Starting a control plane and an agent on free ports. The demo takes a minute; Ctrl-C ends it.",
  ];
}

/** Includes commands that users can paste to send a first balanced request. */
export function devBanner(dev: {
  readonly server: ServerAddresses;
  readonly agent: MovableAgentAddresses;
}): string[] {
  const { server, agent } = dev;
  const { grpcAddress } = server;
  const plane = grpcAddress === DEFAULT_GRPC ? "" : ` --control-plane ${grpcAddress}`;
  const flag = serverFlag(grpcAddress);
  return [
    "Weir is up.",
    `  control plane   ${grpcAddress} (gRPC), ${urlScheme(server)}://${server.adminAddress} (dashboard, health, metrics)`,
    ...compatListenerLines(server).map(([title, url]) => `  ${title.padEnd(16)}${url}`),
    `  agent           ${urlScheme(agent)}://${agent.listenAddress} (requests), ${urlScheme(agent)}://${agent.adminAddress} (readiness, metrics)${moved(agent.movedPorts.listen ?? agent.movedPorts.admin)}`,
    "",
    "Try next, in another terminal, in this folder:",
    `  npx weir agent --service hello --port 8081${plane} -- \\`,
    '    node -e \'require("http").createServer((_, r) => r.end("hello from 8081\\n")).listen(8081)\' &',
    `  npx weir endpoints hello --wait 1${flag}`,
    `  curl -H 'Host: hello.weir' ${urlScheme(agent)}://${agent.listenAddress}/`,
  ];
}

function compatListenerLines(server: ServerAddresses): (readonly [title: string, url: string])[] {
  const { dns, consul, eureka, nacos, nacosHttp } = server.compatListeners;
  const url = (address: string) => `${urlScheme(server)}://${address}`;
  return [
    ...(dns === undefined ? [] : [["DNS", dns] as const]),
    ...(consul === undefined ? [] : [["Consul API", url(consul)] as const]),
    ...(eureka === undefined ? [] : [["Eureka clients", `${url(eureka)}/eureka/`] as const]),
    ...(nacos === undefined ? [] : [["Nacos clients", nacosServer(nacos)] as const]),
    ...(nacosHttp === undefined ? [] : [["Nacos HTTP API", url(nacosHttp)] as const]),
  ];
}

/** Returns the address to configure in Nacos clients, which connect to the configured port plus 1000. */
function nacosServer(address: string): string {
  const { host, port } = splitHostPort(address);
  return joinHostPort(host, port - 1_000);
}

const DEFAULT_GRPC = "127.0.0.1:7400";

/** Returns the `--server` flag for suggested commands, or `""` for the default address. */
function serverFlag(grpcAddress: string): string {
  const local = grpcAddress.replace(/^0\.0\.0\.0:/, "127.0.0.1:");
  return local === DEFAULT_GRPC ? "" : ` --server ${local}`;
}

export function mirrorBanner({ pairs, direction, registry }: MirrorConfig): string[] {
  const arrow = { to: "->", from: "<-", both: "<->" }[direction];
  return pairs.map(
    ({ namespace, service, path }) => `${namespace}/${service} ${arrow} ${registry} ${path}`,
  );
}

export function controllerBanner(of: {
  readonly server: string;
  readonly adminUrl: string;
}): string[] {
  return [`Kubernetes             ${of.server}`, `readiness, metrics     ${of.adminUrl}`];
}

export function migrationBanner({ servers, from, isRemoval }: MigrationConfig): string[] {
  const server = servers.join(", ");
  if (isRemoval) return [`removing what was copied between ${from.url} and ${server}`];
  return [
    `the services of ${from.url} and ${server} are kept alike until Ctrl-C`,
    "Programs may register with either, and find all.",
  ];
}
