/** A model of an agent's settings, with random mutations and conversion to a settings file. */
import type { Random } from "../../../src/shared/core/random.ts";

export const AGENT_ROLES = ["standalone", "workers", "sidecar", "gateway", "machine"] as const;
export type AgentRole = (typeof AGENT_ROLES)[number];

/** The services that the agent under test calls, with their protocols. */
export const CALLED_SERVICE_PROTOCOLS = {
  pages: "http1",
  other: "http1",
  calls: "grpc",
  bytes: "tcp",
  spare: "tcp",
} as const;
export type CalledServiceName = keyof typeof CALLED_SERVICE_PROTOCOLS;

/** The services that the agent under test registers or calls as. A machine agent has one program entry for each. */
export const OWN_SERVICES = ["web", "cart", "jobs"] as const;
export type OwnServiceName = (typeof OWN_SERVICES)[number];

/** The instance ids. `base` and `drained` always exist; an operator drains `drained` at the start. */
export const INSTANCE_IDS = ["base", "drained", "canary", "blue"] as const;

const SLOT_COUNT = 7;

/** The ports per agent: the listener slots, two admin ports, the kubelet's port, and each instance's inbound port. */
export const PORT_COUNT = SLOT_COUNT + 3 + OWN_SERVICES.length * INSTANCE_IDS.length;

/** The settings of one of the agent's listening ports. */
export interface PortAssignment {
  kind: "listen" | "upstream" | "named" | "tcp" | "public";
  owner: OwnServiceName;
  service: CalledServiceName;
}

export interface InstanceModel {
  /** Selects which of two backend servers the instance points to. */
  program: 0 | 1;
  hasFixedInbound: boolean;
  weight: number;
  probeSeconds: number;
}

export interface SettingsModel {
  slots: (PortAssignment | undefined)[];
  owners: Partial<
    Record<
      OwnServiceName,
      { route: CalledServiceName | undefined; instances: Record<string, InstanceModel> }
    >
  >;
  admin: 0 | 1;
  common: { policy: string; accessLog: string; timeouts: { connect: string } };
  /** An injected error that makes the reload fail. */
  fault?: "port in use" | "unknown setting" | "missing certificate";
}

/** The actual ports, directories and addresses with which an agent runs a settings model. */
export interface AgentEnvironment {
  readonly ports: readonly number[];
  readonly stateDir: string;
  readonly controlPlane: string;
  readonly join: string;
  readonly programs: Readonly<Record<string, number>>;
  /** A port that another process holds. */
  readonly takenPort: number;
}

const newInstance = (): InstanceModel => ({
  program: 0,
  hasFixedInbound: false,
  weight: 100,
  probeSeconds: 2,
});

export function initialSettings(role: AgentRole): SettingsModel {
  const model: SettingsModel = {
    slots: [
      { kind: "listen", owner: "web", service: "pages" },
      { kind: "named", owner: "web", service: "bytes" },
      { kind: "tcp", owner: "web", service: "spare" },
    ],
    owners: { web: { route: "pages", instances: { base: newInstance(), drained: newInstance() } } },
    admin: 0,
    common: { policy: "round_robin", accessLog: "off", timeouts: { connect: "10s" } },
  };
  if (role === "gateway") {
    model.slots = (["pages", "calls"] as const).map((service) => ({
      kind: "public",
      owner: "web",
      service,
    }));
    model.owners = {};
  }
  model.slots = Array.from({ length: SLOT_COUNT }, (_, i) => model.slots[i]);
  return model;
}

/** Applies one to three random edits. One change in five also contains a fault. */
export function mutateSettingsModel(
  role: AgentRole,
  former: SettingsModel,
  random: Random,
): SettingsModel {
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)] as T;
  const model = structuredClone(former);
  const owners = () => OWN_SERVICES.filter((name) => model.owners[name]);
  const services = Object.keys(CALLED_SERVICE_PROTOCOLS) as CalledServiceName[];
  // Never edit the first slots: a gateway's first Route names the gateway, and a pod's manifest sets its upstreams.
  const free = model.slots.flatMap((_, i) =>
    i < { gateway: 1, sidecar: 2 }[role as string as "gateway"] ? [] : i,
  );
  const editSlot = () => {
    const at = pick(free);
    if (model.slots[at]?.kind === "listen" && role !== "machine") return;
    const kinds = {
      gateway: ["public"],
      sidecar: ["tcp"],
      machine: ["listen", "upstream", "named", "tcp"],
    }[role as string] ?? ["upstream", "named", "tcp"];
    const slot = {
      kind: pick(kinds) as PortAssignment["kind"],
      owner: pick(owners()) ?? "web",
      service: pick(services),
    };
    if (slot.kind === "tcp") slot.service = pick(["bytes", "spare"] as const);
    if (slot.kind === "public") slot.service = pick(["pages", "other", "calls"] as const);
    const isRepeated = model.slots.some(
      (one) => one?.kind === "listen" && slot.kind === "listen" && one.owner === slot.owner,
    );
    model.slots[at] = random() < 0.3 || isRepeated ? undefined : slot;
  };
  const swapSlots = () => {
    const [a, b] = [pick(free), pick(free)];
    [model.slots[a], model.slots[b]] = [model.slots[b], model.slots[a]];
  };
  const editInstance = () => {
    const { instances = {} } = model.owners[pick(owners())] ?? {};
    const id = pick(Object.keys(instances).length === 0 ? [] : INSTANCE_IDS);
    const instance = instances[id];
    if (id === undefined) return;
    if (instance === undefined) {
      if (id !== "drained") instances[id] = newInstance();
      return;
    }
    const labels = [
      () => (instance.weight = pick([50, 100, 200])),
      () => (instance.probeSeconds = pick([1, 2, 3])),
    ];
    const moves = [
      () => (instance.program = instance.program ? 0 : 1),
      () => (instance.hasFixedInbound = !instance.hasFixedInbound),
    ];
    const removal = [() => delete instances[id], () => delete instances[id]];
    pick([
      ...labels,
      ...(id === "drained" ? [] : moves),
      ...(id === "canary" || id === "blue" ? removal : []),
    ])();
  };
  const editRoute = () => {
    const owner = model.owners[pick(owners())];
    if (owner) owner.route = pick(["pages", "other", undefined] as const);
  };
  const editEntry = () => {
    const name = pick(["cart", "jobs"] as const);
    if (model.owners[name] === undefined)
      model.owners[name] = {
        route: undefined,
        instances: name === "jobs" ? {} : { base: newInstance() },
      };
    else {
      delete model.owners[name];
      model.slots = model.slots.map((slot) => (slot?.owner === name ? undefined : slot));
    }
  };
  const editCommon = () => {
    model.common = {
      policy: pick(["round_robin", "random"]),
      accessLog: pick(["off", "errors"]),
      timeouts: { connect: pick(["10s", "11s"]) },
    };
    if (role !== "sidecar") model.admin = pick([0, 1] as const);
  };
  const edits = [editSlot, editSlot, swapSlots, editCommon];
  if (role !== "gateway") edits.push(editInstance, editInstance, editInstance, editRoute);
  if (role === "machine") edits.push(editEntry);
  for (
    let count = pick([1, 2, 3]);
    count > 0 || JSON.stringify(model) === JSON.stringify(former);
    count--
  )
    pick(edits)();
  if (random() < 0.2) {
    const hasCertificates = role === "gateway" || role === "machine";
    model.fault = pick([
      "port in use",
      "port in use",
      "unknown setting",
      ...(hasCertificates ? (["missing certificate"] as const) : []),
    ] as const);
  }
  return model;
}

export const loopbackAddressAt = (port: number | undefined) => `127.0.0.1:${port}`;

export const adminAddressOf = (model: SettingsModel, { ports }: AgentEnvironment) =>
  loopbackAddressAt(ports[SLOT_COUNT + model.admin]);

/** The host name of a named upstream. */
export const upstreamHostName = ({ service }: PortAssignment) => `${service}-host`;

export function settingsFileOf(
  role: AgentRole,
  model: SettingsModel,
  site: AgentEnvironment,
): object {
  const { stateDir, controlPlane, join, ports, takenPort } = site;
  const { fault } = model;
  const shared = {
    ...model.common,
    stateDir,
    controlPlane,
    join,
    admin: adminAddressOf(model, site),
    ...(fault === "unknown setting" && { routs: [] }),
  };
  if (role === "gateway") {
    const listeners: object[] = model.slots.flatMap((slot, i) =>
      slot ? { listen: loopbackAddressAt(ports[i]), route: `to-${slot.service}` } : [],
    );
    if (fault === "port in use")
      listeners.push({ listen: loopbackAddressAt(takenPort), route: "to-pages" });
    if (fault === "missing certificate")
      listeners.push({
        listen: loopbackAddressAt(0),
        route: "to-pages",
        certificates: [{ cert: "none.crt", key: "none.key" }],
      });
    return { ...shared, listeners };
  }
  const owners = OWN_SERVICES.filter((name) => model.owners[name]);
  const entries = owners.map((owner) => applicationOf(owner, model, site));
  if (fault === "port in use")
    entries.at(-1)?.tcp.push({ listen: loopbackAddressAt(takenPort), service: "bytes" });
  const times = { drainDeadline: "10s", closeTimeout: "2s" };
  if (role === "machine") {
    const programs: object[] = entries.map((entry, i) => ({ service: owners[i], ...entry }));
    if (fault === "missing certificate") programs.push({ service: "stranger" });
    return { ...shared, ...times, programs };
  }
  const sidecar = {
    host: "127.0.0.1",
    port: ports[SLOT_COUNT + 2],
    leaveFile: `${stateDir}/leave`,
  };
  return {
    ...shared,
    ...times,
    ...entries[0],
    ...(role === "workers" && { workers: 2 }),
    ...(role === "sidecar" && { sidecar }),
  };
}

function applicationOf(
  owner: OwnServiceName,
  model: SettingsModel,
  { ports, programs }: AgentEnvironment,
) {
  const own = model.slots.flatMap((slot, i) =>
    slot?.owner === owner ? { ...slot, port: ports[i] } : [],
  );
  const ofKind = (kind: PortAssignment["kind"]) => own.filter((slot) => slot.kind === kind);
  const [listen] = ofKind("listen");
  const { route, instances = {} } = model.owners[owner] ?? {};
  const firstInbound = SLOT_COUNT + 3 + OWN_SERVICES.indexOf(owner) * INSTANCE_IDS.length;
  return {
    ...(listen && {
      listen: loopbackAddressAt(listen.port),
      routes: route ? [{ pathPrefix: "/routed", service: route }] : [],
    }),
    upstream: [
      ...ofKind("upstream").map(({ service, port }) => `${service}=${loopbackAddressAt(port)}`),
      ...ofKind("named").map((slot) => `${slot.service}=${upstreamHostName(slot)}:${slot.port}`),
    ],
    tcp: ofKind("tcp").map(({ service, port }) => ({ listen: loopbackAddressAt(port), service })),
    instances: Object.entries(instances).map(
      ([id, { program, hasFixedInbound, weight, probeSeconds }]) => ({
        service: owner,
        id,
        port: programs[`${id}-${program}`],
        weight,
        probe: { interval: `${probeSeconds}s`, timeout: "10s" },
        ...(hasFixedInbound && {
          inbound: loopbackAddressAt(ports[firstInbound + INSTANCE_IDS.indexOf(id as "base")]),
        }),
      }),
    ),
  };
}
