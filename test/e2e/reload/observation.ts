/** Observes the behaviour of an agent that is visible to callers and operators. */

import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import {
  type AgentEnvironment,
  type AgentRole,
  adminAddressOf,
  CALLED_SERVICE_PROTOCOLS,
  type OwnServiceName,
  type PortAssignment,
  type SettingsModel,
  upstreamHostName,
} from "./model.ts";
import { type Call, callOnce } from "./traffic.ts";

/** A call that must succeed under the settings. Its name contains every setting that the call depends on. */
export interface ExpectedCall {
  readonly name: string;
  /** A function, because the address of a named upstream is known only when the agent has written its hosts file. */
  readonly call: () => Call;
  readonly answer: RegExp;
}

export function expectedCallsOf(
  role: AgentRole,
  model: SettingsModel,
  site: AgentEnvironment,
): ExpectedCall[] {
  return model.slots.flatMap((slot, i) => {
    if (slot === undefined) return [];
    const { kind, owner, service } = slot;
    const port = site.ports[i] ?? 0;
    const expectation = (
      protocol: Call["protocol"],
      target: string,
      authority: string,
      path = "/",
    ) => ({
      name: `port ${i}, ${kind} of ${owner}: ${protocol} ${path} to ${target}`,
      call: () => ({
        protocol,
        host: kind === "named" ? addressOf(role, slot, site) : "127.0.0.1",
        port,
        authority,
        path,
      }),
      answer: new RegExp(protocol === "http1" ? `^${target} for ${owner}$` : `^${target}$`),
    });
    const callsTo = (target: keyof typeof CALLED_SERVICE_PROTOCOLS, authority: string) =>
      (({ http1: ["http1", "websocket"], grpc: ["grpc"], tcp: ["tcp"] }) as const)[
        CALLED_SERVICE_PROTOCOLS[target]
      ].map((protocol) => expectation(protocol, target, authority));
    if (kind !== "listen") return callsTo(service, "localhost");
    const { route } = model.owners[owner] ?? {};
    return [
      ...callsTo("pages", "pages.weir"),
      ...callsTo("calls", "calls.weir"),
      ...(route ? [expectation("http1", route, "localhost", "/routed")] : []),
    ];
  });
}

export function hostsFileOf(
  role: AgentRole,
  owner: OwnServiceName,
  { stateDir }: AgentEnvironment,
): string {
  return join(stateDir, role === "machine" ? `programs/${owner}.default` : "", "hosts");
}

function upstreamHosts(
  role: AgentRole,
  owner: OwnServiceName,
  site: AgentEnvironment,
): [string, string][] {
  const path = hostsFileOf(role, owner, site);
  const lines = existsSync(path) ? readFileSync(path, "utf8").matchAll(/^(\S+) (\w+-host)$/gm) : [];
  return Array.from(lines, ([, address = "", name = ""]) => [name, address]);
}

function addressOf(role: AgentRole, slot: PortAssignment, site: AgentEnvironment): string {
  const address = new Map(upstreamHosts(role, slot.owner, site)).get(upstreamHostName(slot));
  if (!address?.startsWith("127."))
    throw new Error(`the hosts file gives ${upstreamHostName(slot)} the address ${address}`);
  return address;
}

export async function fetchAdminPageText(admin: string, path: string): Promise<string> {
  const response = await fetch(`http://${admin}${path}`, { headers: { connection: "close" } });
  return `${response.status === 200 ? "" : response.status}${await response.text()}`;
}

/** An instance as the control plane lists it. */
export interface ListedInstanceRecord {
  readonly id: string;
  readonly registrationId: string;
  readonly weight: number;
  readonly state: string;
  readonly health: string;
  readonly ports: readonly { readonly port: number }[];
}

/** Describes an agent's observable state as sorted lines, with ports and paths normalized for comparison. */
export async function describeAgentState(
  role: AgentRole,
  model: SettingsModel,
  site: AgentEnvironment,
  listed: (owner: OwnServiceName) => Promise<ListedInstanceRecord[]>,
): Promise<string[]> {
  const admin = adminAddressOf(model, site);
  const answers = expectedCallsOf(role, model, site).map(
    async ({ name, call }) => `${name}: ${await callOnce(call())}`,
  );
  const ports = site.ports.map(async (port, i) => {
    const socket = connect(port, "127.0.0.1");
    const state = await once(socket, "connect").then(
      () => "open",
      () => "closed",
    );
    socket.destroy();
    return `port ${i}: ${state}`;
  });
  const owners = Object.keys(model.owners) as OwnServiceName[];
  const instances = owners.map(async (owner) =>
    (await listed(owner)).map(
      ({ id, weight, health, ports: [inbound] }) =>
        `instance ${owner}/${id}: ${weight} ${health} at port ${site.ports.indexOf(inbound?.port ?? 0)}`,
    ),
  );
  const settings = (
    JSON.parse(await fetchAdminPageText(admin, "/config")) as { name: string; value: unknown }[]
  )
    .filter(({ name }) => name !== "controlPlane" && name !== "join")
    .map(({ name, value }) => `setting ${name}: ${JSON.stringify(value)}`);
  const lines = [
    ...(await Promise.all([...answers, ...ports])),
    ...(await Promise.all(instances)).flat(),
    ...owners.flatMap((owner) =>
      upstreamHosts(role, owner, site).map(([name]) => `host of ${owner}: ${name}`),
    ),
    ...settings,
    `serving: ${await fetchAdminPageText(admin, "/serving")}`,
  ];
  const neutral = (line: string) =>
    line
      .replaceAll(site.stateDir, "STATE")
      .replace(/\d{5}/g, (port) =>
        site.ports.includes(Number(port)) ? `#${site.ports.indexOf(Number(port))}` : port,
      );
  return lines.map(neutral).sort();
}
