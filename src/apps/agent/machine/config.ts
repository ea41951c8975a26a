import { join } from "node:path";
import { z } from "zod";
import { address } from "../../../config/fields.ts";
import { identityShape } from "../../../config/identity-fields.ts";
import type { SettingViolation } from "../../../config/parse-settings.ts";
import { LIVE, setting } from "../../../config/setting.ts";
import { serviceField } from "../../../config/word-fields.ts";
import { joinHostPort, overlaps } from "../../../core/model/host-port.ts";
import { isInstanceId, type ServiceKey, serviceKey } from "../../../core/model/names.ts";
import type { Upstream } from "../../../core/routing/upstream.ts";
import type { InboundInstance } from "../../../data-plane/inbound-address.ts";
import { splitServiceName } from "../../../data-plane/settings.ts";
import { type AgentSettings, agentSchema } from "../config/schema.ts";
import { joinedInstance, joinSchema } from "../config/service-flags.ts";

/** Each has two streams to the control plane, and some ten sockets. */
const MAX_PROGRAMS = 64;

const { upstream, tcp, routes, instances, metrics } = agentSchema.shape;
const { port, protocol, health, address: ownAddress, inbound } = joinSchema.shape;
const SHORTHAND = { port, protocol, health, address: ownAddress, inbound };

const programSchema = z.strictObject({
  service: serviceField,
  listen: address,
  ...SHORTHAND,
  ...{ instances, upstream, tcp, routes, metrics },
  admin: address.default("127.0.0.1:0"),
  join: identityShape.join,
});

export type ProgramEntry = z.infer<typeof programSchema>;

/** All that `weir agent` reads. */
export const machineSchema = agentSchema.extend({
  programs: setting(
    z
      .array(programSchema)
      .max(MAX_PROGRAMS, { error: `an agent serves at most ${MAX_PROGRAMS} programs` })
      .optional(),
    "applications that share this agent, each with its own port, upstreams and identity",
    LIVE,
  ),
});

/** Settings that say nothing of a whole machine. */
const OF_ONE_PROGRAM = ["listen", "instances", "upstream", "tcp", "routes"] as const;

export function machineViolations(
  settings: AgentSettings,
  isDefault: (name: string) => boolean,
  hasJoinedInstance: boolean,
): SettingViolation[] {
  const hasMetricsPort = !["auto", "none"].includes(settings.metrics);
  const misplaced = [
    ...OF_ONE_PROGRAM.filter((name) => !isDefault(name)),
    ...(hasMetricsPort ? ["metrics"] : []),
  ];
  const unsupported = [
    ...(settings.workers > 1 ? ["workers"] : []),
    ...(["workloadDir", "sidecar", "joinTokenFile"] as const).filter((name) => settings[name]),
  ];
  const violations = [
    ...misplaced.map((name) => [name, "belongs to one program: move it into an entry of programs"]),
    ...unsupported.map((name) => [name, "needs an agent of its own, without programs"]),
    ...(hasJoinedInstance ? [["programs", "cannot be used with --service; add an entry"]] : []),
  ];
  return violations.map(([name = "", description = ""]) => ({ path: [name], description }));
}

/** What one entry changes in the settings of its machine. */
export function programSettings(entry: ProgramEntry, machine: AgentSettings) {
  const { service: name, listen, upstream, tcp, routes, admin, join: token } = entry;
  const { namespace, service } = splitServiceName(name, machine.namespace);
  const flags = Object.keys(SHORTHAND).map((key) => [key, entry[key as keyof typeof SHORTHAND]]);
  const short =
    entry.port === undefined
      ? undefined
      : joinedInstance({ ...Object.fromEntries(flags), service });
  return {
    program: serviceKey(namespace, service),
    own: {
      ...{ namespace, listen, upstream, tcp, routes, admin, join: token, identity: undefined },
      id: machine.id && `${machine.id}:${service}.${namespace}`,
      stateDir: join(machine.stateDir, "programs", `${service}.${namespace}`),
      instances: [...entry.instances, ...(short === undefined ? [] : [short])],
      metrics: entry.metrics === "auto" ? machine.metrics : entry.metrics,
    },
  };
}

export function entryViolations(entry: ProgramEntry, machine: AgentSettings): SettingViolation[] {
  const { program, own } = programSettings(entry, machine);
  const idle = Object.keys(SHORTHAND).filter(
    (key) => entry.port === undefined && entry[key as keyof typeof SHORTHAND] !== undefined,
  );
  const foreign = entry.instances.flatMap((one, i) => {
    const { namespace, service } = splitServiceName(one.service, own.namespace);
    const description = `is not ${program}; give ${one.service} an entry of its own`;
    return serviceKey(namespace, service) === program
      ? []
      : { path: ["instances", i, "service"], description };
  });
  const isLong = own.id !== "" && !isInstanceId(own.id);
  return [
    ...idle.map((key) => ({ path: [key], description: "has no effect without port" })),
    ...foreign,
    ...(isLong ? [{ path: ["service"], description: `makes too long an id: ${own.id}` }] : []),
  ];
}

interface Ports {
  readonly program: ServiceKey;
  readonly listen: string;
  readonly admin: string;
  readonly metrics: string;
  readonly tcp: readonly { readonly listen: string }[];
  readonly upstream: readonly Upstream[];
  readonly instances: readonly InboundInstance[];
}

/** The addresses that its settings name. */
export function fixedAddresses(of: Ports): string[] {
  const local = of.upstream.filter(({ names }) => names.length === 0);
  return [
    ...[of.listen, of.admin, of.metrics],
    ...of.tcp.map(({ listen }) => listen),
    ...local.map(({ host, port }) => joinHostPort(host, port)),
    ...of.instances.flatMap(({ inbound }) => inbound ?? []),
  ].filter((one) => /:[1-9]\d*$/.test(one));
}

export function holds(program: Ports, address: string): boolean {
  return fixedAddresses(program).some((own) => overlaps(own, address));
}

/** Ports can be shared for a takeover, and then one program's requests would get another's identity. */
export function clashes(programs: readonly Ports[], admin: string): SettingViolation[] {
  const owners = new Map([[admin, "the agent's admin port"]]);
  return programs.flatMap((one, i) => {
    const path = ["programs", i];
    if (programs.slice(0, i).some(({ program }) => program === one.program))
      return { path, description: `${one.program} has two entries; list its instances in one` };
    return fixedAddresses(one).flatMap((taken) => {
      const [, owner] = [...owners].find(([address]) => overlaps(address, taken)) ?? [];
      owners.set(taken, `a port of ${one.program}`);
      return owner ? { path, description: `${taken} is also ${owner}; choose another` } : [];
    });
  });
}
