import { AUTO, LOOPBACK } from "../../client/own-address.ts";
import { type ControlPlaneOrigin, withTokenAddresses } from "../../config/identity-fields.ts";
import {
  type ParsedSettings,
  parseSettings,
  type SettingSource,
  type SettingViolation,
  settingsError,
} from "../../config/parse-settings.ts";
import { securityViolations } from "../../config/security-fields.ts";
import { withoutSecrets } from "../../config/without-secrets.ts";
import { isLoopback } from "../../core/model/loopback.ts";
import type { MeshError } from "../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../core/model/names.ts";
import type { PathRoute } from "../../core/routing/match.ts";
import type { Upstream } from "../../core/routing/upstream.ts";
import type { InboundInstance } from "../../data-plane/inbound-address.ts";
import type { InboundInstanceSettings } from "../../data-plane/inbound-settings.ts";
import { advertised, behindInbound, inboundViolations } from "../../data-plane/inbound-settings.ts";
import { localInstances } from "../../data-plane/local-instances.ts";
import { splitServiceName, type WatchPlan, watchPlan } from "../../data-plane/settings.ts";
import type { GatewaySettings } from "../../ports/gateway.ts";
import { type AgentSettings, agentSchema, commandShape } from "./config/schema.ts";
import { joinedInstance, joinSchema, settingsBeside } from "./config/service-flags.ts";
import { exposedTcpPorts, type TcpPort, tcpPorts } from "./config/tcp.ts";
import { type SpansTarget, spansTarget } from "./config/traces.ts";
import { behindCapture, upstreamsOf } from "./config/upstreams.ts";
import { gatewaySchema, gatewaySettings, gatewayViolations } from "./gateway/config.ts";
import {
  clashes,
  entryViolations,
  machineSchema,
  machineViolations,
  type ProgramEntry,
  programSettings,
} from "./machine/config.ts";
import { inPod, isDebugCopy } from "./sidecar/config.ts";

/** The complete configuration of an agent. */
export interface AgentConfig
  extends Omit<
      AgentSettings,
      "instances" | "routes" | "subscribe" | "services" | "tcp" | "traces" | "upstream"
    >,
    WatchPlan,
    ControlPlaneOrigin {
  readonly instances: readonly InboundInstance[];
  readonly routes: readonly PathRoute[];
  readonly tcp: readonly TcpPort[];
  readonly upstream: readonly Upstream[];
  /** The complete URL for spans; `undefined` for none. */
  readonly traces: string | undefined;
  readonly sparesUndeclared?: boolean;
  /** Makes it a gateway, whose public ports take the place of `listen`. */
  readonly gateway?: GatewaySettings;
  /** Makes it the agent of a machine, which has no ports for requests but those of its programs. */
  readonly programs?: readonly ProgramConfig[];
  /** Every effective setting with its source, for `weir config`. */
  readonly sources: readonly SettingSource[];
}

/** One entry of `programs`, with the settings of its machine. */
export interface ProgramConfig extends AgentConfig {
  /** The service that it calls others as. */
  readonly program: ServiceKey;
}

export interface AgentConfigInput {
  /** Flags by camel-case name, as commander provides them; `undefined` when not set. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly fileText?: string | undefined;
  /** The path as the user typed it, for messages. */
  readonly filePath?: string | undefined;
}

/** @throws MeshError INVALID_ARGUMENT that lists every problem with its location and its fix. */
export function agentConfigFrom(input: AgentConfigInput): AgentConfig {
  const { flags, env, fileText, filePath = "configuration" } = input;
  const file = fileText === undefined ? undefined : { text: fileText, path: filePath };
  const parsed = parseSettings(machineSchema, { flags, env, file });
  const { programs: entries, ...own } = parsed.settings;
  const joined = joinedInstance(flags);
  const isDefault = (name: string): boolean => parsed.placeOf([name]) === "default";
  const given = withTokenAddresses(own, isDefault("controlPlane"));
  if (entries === undefined) {
    const settings = joined ? settingsBeside(joined, given, isDefault) : given;
    return configOf(settings, { ...parsed, env }, joined);
  }
  const violations = [
    ...machineViolations(own, isDefault, joined !== undefined),
    ...entries.flatMap((entry, i) =>
      entryViolations(entry, own).map((one) => ({ ...one, path: ["programs", i, ...one.path] })),
    ),
  ];
  if (violations.length > 0) throw settingsError(violations, parsed.placeOf);
  const programs = entries.map((entry, i) => programConfig(entry, i, given, { ...parsed, env }));
  const clashing = clashes(programs, own.admin);
  if (clashing.length > 0) throw settingsError(clashing, parsed.placeOf);
  return { ...configOf({ ...given, listen: "127.0.0.1:0" }, { ...parsed, env }), programs };
}

/** Where settings come from. */
interface Origin
  extends Pick<ParsedSettings<unknown>, "placeOf" | "sources">,
    Pick<AgentConfigInput, "env"> {
  /** For an entry of `programs`: the error that names its settings as the file does. */
  readonly errorOf?: (violations: readonly SettingViolation[]) => MeshError;
}

function programConfig(
  entry: ProgramEntry,
  index: number,
  machine: AgentSettings,
  origin: Origin,
): ProgramConfig {
  const { program, own } = programSettings(entry, machine);
  const inFile = (path: readonly PropertyKey[]): readonly PropertyKey[] => {
    if (path[0] === "instances" && path[1] === entry.instances.length)
      return ["programs", index, ...path.slice(2)];
    return String(path[0]) in own ? ["programs", index, ...path] : path;
  };
  const placeOf: Origin["placeOf"] = (path) => origin.placeOf(inFile(path));
  const errorOf: Origin["errorOf"] = (violations) =>
    settingsError(
      violations.map((one) => ({ ...one, path: inFile(one.path) })),
      origin.placeOf,
    );
  const sources = origin.sources.flatMap((one) => {
    if (!(one.name in own)) return one.name === "programs" ? [] : one;
    const value = withoutSecrets(own[one.name as keyof typeof own]);
    return { name: one.name, value, source: placeOf([one.name]) };
  });
  const isDefault = origin.placeOf(["controlPlane"]) === "default";
  const settings = withTokenAddresses({ ...machine, ...own }, isDefault);
  return { ...configOf(settings, { ...origin, placeOf, sources, errorOf }), program };
}

/** @param joined the instance of `--service` */
function configOf(
  settings: AgentSettings,
  { placeOf, sources, env, errorOf }: Origin,
  joined?: InboundInstanceSettings,
): AgentConfig {
  const { namespace, listen, admin } = settings;
  const exposed = [
    ...securityViolations(settings, { listen, admin }),
    ...exposedTcpPorts(settings),
    ...repeatedPorts(settings),
    ...exposedToken(settings),
  ];
  if (exposed.length > 0) throw errorOf?.(exposed) ?? settingsError(exposed, placeOf);
  const listed = joined === undefined ? settings.instances : [...settings.instances, joined];
  const entries = settings.capture ? listed.map(behindCapture) : listed;
  const { upstreams, violations: ofUpstreams } = upstreamsOf(settings, entries);
  const of = localInstances(entries.map(advertised), namespace, settings.locality);
  const violations = [...inboundViolations(entries), ...of.violations, ...ofUpstreams];
  if (violations.length > 0) {
    if (errorOf) throw errorOf(violations);
    const isJoined = (path: readonly PropertyKey[]) =>
      path[0] === "instances" && path[1] === settings.instances.length;
    throw settingsError(violations, (path) => (isJoined(path) ? "--service" : placeOf(path)));
  }
  const spans = spansTarget(settings.traces, env);
  return {
    ...settings,
    ...(settings.sidecar && { sparesUndeclared: placeOf(["timeouts", "request"]) === "default" }),
    traces: spans?.url,
    // Subscribed at the start, because database clients do not wait long for their first connection.
    ...watchPlan({
      ...settings,
      subscribe: [...settings.subscribe, ...calledServices(settings, upstreams)],
    }),
    tcp: tcpPorts(settings),
    upstream: upstreams,
    instances: (isDebugCopy(settings.sidecar) ? [] : of.instances).map((local, i) =>
      inPod(behindInbound(local, entries[i]?.inbound, settings.capture), entries[i], settings),
    ),
    routes: settings.routes.map(({ pathPrefix, service, stripPrefix }) => ({
      pathPrefix,
      stripPrefix,
      ...splitServiceName(service, namespace),
    })),
    sources: sources.map((source) =>
      withAddresses(
        withSpans(joined ? withJoined(source, settings, entries) : source, spans),
        settings,
      ),
    ),
  };
}

/** The configuration of `weir gateway`. @throws MeshError as `agentConfigFrom` */
export function gatewayConfigFrom(input: AgentConfigInput): AgentConfig {
  const { flags, env, fileText, filePath = "configuration" } = input;
  const file = fileText === undefined ? undefined : { text: fileText, path: filePath };
  const parsed = parseSettings(gatewaySchema, { flags, env, file });
  const { placeOf, sources } = parsed;
  const own = withTokenAddresses(parsed.settings, placeOf(["controlPlane"]) === "default");
  const defaults = agentSchema.parse({});
  const shared = Object.entries(own).filter(([name]) => name in agentSchema.shape);
  const settings: AgentSettings = { ...defaults, ...Object.fromEntries(shared) };
  const violations = [
    ...gatewayViolations(own),
    ...securityViolations(settings, { admin: settings.admin }),
    ...exposedToken(settings),
  ];
  if (violations.length > 0) throw settingsError(violations, placeOf);
  const gateway = gatewaySettings(own);
  const routes = new Set(gateway.ports.map(({ route }) => `${route.namespace}/${route.service}`));
  return {
    ...settings,
    ...watchPlan({ ...settings, subscribe: [...settings.subscribe, ...routes] }),
    ...{ tcp: [], upstream: [], instances: [], routes: [] },
    traces: spansTarget(settings.traces, env)?.url,
    gateway,
    isControlPlaneDefault: own.isControlPlaneDefault ?? false,
    sources,
  };
}

/** At the start, the second one would fail as if another process held the port. */
function repeatedPorts({ listen, admin, tcp }: AgentSettings): SettingViolation[] {
  const ports = [
    { path: ["listen"], address: listen },
    { path: ["admin"], address: admin },
    ...tcp.map(({ listen: address }, i) => ({ path: ["tcp", i, "listen"], address })),
  ];
  return ports.flatMap(({ path, address }, i) => {
    const first = ports.slice(0, i).find((other) => other.address === address);
    if (first === undefined || address.endsWith(":0")) return [];
    return {
      path,
      description: `${address} is also the address of ${first.path[0]}; choose another port`,
    };
  });
}

function calledServices({ tcp }: AgentSettings, upstreams: readonly Upstream[]): string[] {
  const declared = upstreams.map(({ namespace, service }) => `${namespace}/${service}`);
  return [...tcp.map(({ service }) => service), ...declared];
}

/** Finds a token that would be readable on the network to the control plane. */
function exposedToken(settings: AgentSettings): SettingViolation[] {
  const { controlPlaneTokenFile, controlPlaneTls, controlPlane, insecure } = settings;
  const isTls = controlPlaneTls.ca !== undefined || controlPlaneTls.cert !== undefined;
  const far = controlPlane.find((address) => !isLoopback(address));
  if (controlPlaneTokenFile === undefined || isTls || insecure || far === undefined) return [];
  const description =
    `the token would cross the network to ${far} in plaintext; ` +
    "use TLS (--control-plane-tls-ca FILE), or add --insecure if the network is trusted";
  return [{ path: ["controlPlaneTokenFile"], description }];
}

/** Shows what the `address` of an instance is when it is left out. */
function withAddresses(of: SettingSource, { controlPlane }: AgentSettings): SettingSource {
  if (of.name !== "instances" || !Array.isArray(of.value)) return of;
  const isLocal = controlPlane.every(isLoopback);
  const value = of.value.map((entry: InboundInstanceSettings) => ({
    ...entry,
    address: entry.address ?? (isLocal && entry.inbound !== AUTO ? LOOPBACK : AUTO),
  }));
  return { ...of, value };
}

function withSpans(of: SettingSource, spans: SpansTarget | undefined): SettingSource {
  if (of.name !== "traces" || spans?.variable === undefined) return of;
  return { ...of, value: withoutSecrets(spans.url), source: spans.variable };
}

function withJoined(
  of: SettingSource,
  { id, stateDir }: AgentSettings,
  entries: readonly unknown[],
): SettingSource {
  if (of.name === "id") return { ...of, value: id };
  if (of.name === "stateDir") return { ...of, value: stateDir };
  if (of.name !== "instances") return of;
  const source = of.source === "default" ? "--service" : `${of.source}, --service`;
  return { ...of, value: withoutSecrets(entries), source };
}

/** For the flags of `weir agent` and `weir gateway`. */
export const SCHEMAS = { agent: [joinSchema, machineSchema], gateway: [gatewaySchema] } as const;

/** The settings that were given, but have an effect only with a command. */
export function settingsForCommand({ sources }: AgentConfig): string[] {
  return sources.flatMap(({ name, source }) =>
    source !== "default" && name in commandShape ? [name] : [],
  );
}
