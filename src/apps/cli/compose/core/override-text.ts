import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import { LABEL_PREFIX, ndotsOf } from "../../../agent/docker/core/container.ts";
import { AUTO_PORTS } from "../../../agent/docker/core/open-ports.ts";
import { NETWORK_NAME } from "../../../agent/docker/core/subnet.ts";
import type { Member, Plan } from "./plan.ts";
import { TRAEFIK_NETWORK_LABEL } from "./traefik.ts";

export function overrideText(plan: Plan): string {
  const usualNetworks = flow(plan.isMeshOnly ? [NETWORK_NAME] : ["default", NETWORK_NAME]);
  return [
    "# Joins this project to Weir. Written by `weir compose override`, and safe to edit.",
    "x-weir: &weir",
    `  networks: ${usualNetworks}`,
    `  ${`dns: [${plan.agentAddress}]`.padEnd(24)}# the agent`,
    `  dns_search: [${MESH_DOMAIN}]      # resolves NAME as NAME.${MESH_DOMAIN}`,
    '  dns_opt: ["ndots:1"]',
    "  cap_drop: [NET_RAW]     # prevents address spoofing",
    "",
    "services:",
    ...plan.members.flatMap((member) => [
      `  ${flow(member.service.name)}:`,
      ...serviceLines(member, plan, usualNetworks).map((line) => `    ${line}`),
    ]),
    "",
    "networks:",
    `  ${NETWORK_NAME}: { external: true }`,
    "",
  ].join("\n");
}

function serviceLines(member: Member, plan: Plan, usualNetworks: string): string[] {
  const { dnsServers, dnsSearch, dnsOptions, needsRawSockets } = member.service;
  const networks = networksOf(member, plan);
  // Compose appends to lists, but the agent and its domain must come first.
  const prepend = (first: string, own: readonly string[]): string =>
    `!override ${flow([...new Set([first, ...own])].filter((one) => one !== "."))}`;
  return [
    "<<: *weir",
    "labels:",
    ...Object.entries(labelsOf(member)).map(([name, value]) => `  ${name}: ${flow(value)}`),
    member.traefikNetwork !== undefined &&
      `  ${TRAEFIK_NETWORK_LABEL}: ${flow(member.traefikNetwork)}`,
    networks !== usualNetworks && `networks: ${networks}`,
    dnsServers.length > 0 && `dns: ${prepend(plan.agentAddress, dnsServers)}`,
    dnsSearch.length > 0 && `dns_search: ${prepend(MESH_DOMAIN, dnsSearch)}`,
    ndotsOf(dnsOptions) > 0 && "dns_opt: []   # keeps the service's own ndots",
    needsRawSockets && "cap_drop: []   # the service asks for NET_RAW",
    member.drainsBeforeStop && "stop_signal: SIGCONT",
  ].filter((line) => line !== false);
}

function labelsOf({
  label,
  ports,
  findsPorts,
  drainsBeforeStop,
  service,
}: Member): Record<string, unknown> {
  const words = [...ports.map(({ port }) => port), ...(findsPorts ? [AUTO_PORTS] : [])];
  const protocols = ports.map(({ protocol }) => protocol);
  const isSignalReplaced = drainsBeforeStop && !/^((SIG)?CONT|18)$/i.test(service.stopSignal ?? "");
  const labels = {
    service: label,
    port: words.join() || "none",
    protocol: new Set(protocols).size > 1 ? protocols.join() : protocols[0],
    "keep-forwarded-for": protocols.includes("http1") && "true",
    "stop-signal": isSignalReplaced ? service.stopSignal : undefined,
  };
  return Object.fromEntries(
    Object.entries(labels).flatMap(([name, value]) =>
      value ? [[LABEL_PREFIX + name, value]] : [],
    ),
  );
}

function networksOf({ service, keptNetworks, prefersMesh }: Member, { host }: Plan): string {
  const dropped = service.networks.filter((one) => !keptNetworks.includes(one));
  const aliases = [...new Set(dropped.flatMap((one) => one.aliases))];
  const mesh = {
    ...(aliases.length > 0 && { aliases }),
    // Compose gives `mac_address` to the first network, by priority and then by key.
    ...(keptNetworks.some(({ key }) => key > NETWORK_NAME) && { priority: -1 }),
    ...(prefersMesh && host.hasGatewayPriority && { gw_priority: -1 }),
  };
  const isReplaced = dropped.length > 0;
  const entries: (readonly [string, object])[] = [
    ...keptNetworks.map(({ key, settings }) => [key, isReplaced ? settings : {}] as const),
    [NETWORK_NAME, mesh],
  ];
  const isList = entries.every(([, settings]) => Object.keys(settings).length === 0);
  const text = flow(isList ? entries.map(([key]) => key) : Object.fromEntries(entries));
  return isReplaced ? `!override ${text}` : text;
}

/** Writes a value as YAML on one line. */
function flow(value: unknown): string {
  if (typeof value === "string") return scalar(value);
  if (Array.isArray(value)) return `[${value.map(flow).join(", ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  const fields = Object.entries(value).map(([key, one]) => `${scalar(key)}: ${flow(one)}`);
  return fields.length === 0 ? "{}" : `{ ${fields.join(", ")} }`;
}

function scalar(text: string): string {
  const isPlain = /^([a-z][\w./-]*|\d+(\.\d+){3})$/i.test(text);
  if (isPlain && !/^(true|false|null|yes|no|on|off|y|n)$/i.test(text)) return text;
  // `$$` is Compose's literal dollar sign, which `docker compose config` already prints in that form.
  return JSON.stringify(text).replace(/\$\$?/g, () => "$$");
}
