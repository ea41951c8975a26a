import { AUTO_ADDRESS, LOOPBACK } from "../../../client/own-address.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import {
  applyInboundSettings,
  type InboundInstanceSettings,
  inboundViolations,
  withAdvertisedAddress,
} from "../../../proxy/inbound-settings.ts";
import { parseLocalInstances } from "../../../proxy/local-instances.ts";
import { splitServiceName, toWatchPlan } from "../../../proxy/settings.ts";
import type { PathRoute } from "../../../routing/core/match.ts";
import type { Upstream } from "../../../routing/core/upstream.ts";
import {
  type ParsedSettings,
  type SettingSource,
  type SettingViolation,
  settingsError,
} from "../../../shared/config/parse-settings.ts";
import { securityViolations } from "../../../shared/config/security-fields.ts";
import { withoutSecrets } from "../../../shared/config/without-secrets.ts";
import type { DirectAccessMode } from "../../../shared/core/direct-access.ts";
import { isLoopback } from "../../../shared/core/loopback.ts";
import type { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import { type AgentConfigInput, exposedTokenViolations } from "../config/input.ts";
import { type AgentSettings, commandFields } from "../config/schema.ts";
import { exposedTcpPortViolations, parseTcpPorts, type TcpPort } from "../config/tcp.ts";
import { resolveSpanExport, type SpanExportTarget } from "../config/traces.ts";
import { parseUpstreams, withCaptureInbound } from "../config/upstreams.ts";
import type { ProxyConfig } from "../runtime/settings.ts";

/** The settings of a proxy for local applications. `listen` is `""` if the applications send no requests to it. */
export type ApplicationSettings = Omit<AgentSettings, "sidecar">;

/** The configuration of a proxy for local applications: a standalone agent, a sidecar or an entry of `programs`. */
export interface ApplicationConfig
  extends ProxyConfig,
    Omit<ApplicationSettings, keyof ProxyConfig | "instances" | "routes" | "tcp" | "upstream"> {
  readonly instances: readonly InboundInstance[];
  readonly routes: readonly PathRoute[];
  readonly tcp: readonly TcpPort[];
  readonly upstream: readonly Upstream[];
}

export interface SettingsOrigin
  extends Pick<ParsedSettings<unknown>, "placeOf" | "sources">,
    Pick<AgentConfigInput, "env"> {
  /** Builds the error for settings in a nested part of the file, such as an entry of `programs`. */
  readonly errorOf?: (violations: readonly SettingViolation[]) => MeshError;
}

/**
 * Validates the settings, and resolves their names and defaults.
 * @param joined the instance declared with the `--service` flag
 * @param registeredIn the namespace of instances whose service names none
 * @throws MeshError INVALID_ARGUMENT
 */
export function applicationConfig(
  settings: ApplicationSettings,
  { placeOf, sources, env, errorOf }: SettingsOrigin,
  joined?: InboundInstanceSettings,
  registeredIn: string = settings.namespace,
): ApplicationConfig {
  const { namespace, listen, admin } = settings;
  const exposed = [
    ...securityViolations(settings, { ...(listen !== "" && { listen }), admin }),
    ...exposedTcpPortViolations(settings),
    ...repeatedPorts(settings),
    ...exposedTokenViolations(settings),
  ];
  if (exposed.length > 0) throw errorOf?.(exposed) ?? settingsError(exposed, placeOf);
  const listed = joined === undefined ? settings.instances : [...settings.instances, joined];
  const entries = settings.capture ? listed.map(withCaptureInbound) : listed;
  const { upstreams, violations: ofUpstreams } = parseUpstreams(settings, entries);
  const of = parseLocalInstances(
    entries.map(withAdvertisedAddress),
    registeredIn,
    settings.locality,
  );
  const violations = [...inboundViolations(entries), ...of.violations, ...ofUpstreams];
  if (violations.length > 0) {
    if (errorOf) throw errorOf(violations);
    const isJoined = (path: readonly PropertyKey[]) =>
      path[0] === "instances" && path[1] === settings.instances.length;
    throw settingsError(violations, (path) => (isJoined(path) ? "--service" : placeOf(path)));
  }
  const spans = resolveSpanExport(settings.traces, env);
  return {
    ...settings,
    traces: spans?.url,
    // Subscribes to the called services at startup, because database clients have short connect timeouts.
    ...toWatchPlan({
      ...settings,
      subscribe: [...settings.subscribe, ...calledServices(settings, upstreams)],
    }),
    tcp: parseTcpPorts(settings),
    upstream: upstreams,
    instances: of.instances.map((local, i) =>
      applyInboundSettings(
        local,
        { directAccess: directAccessMode(settings), ...entries[i] },
        settings.capture,
      ),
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

/** Returns the mode of the instances that set none. Weir cannot vouch for the networks that `captureAllow` exempts. */
function directAccessMode(
  settings: ApplicationSettings | ApplicationConfig,
): DirectAccessMode | undefined {
  const { directAccess, capture, captureAllow, closedPortsFile } = settings;
  if (directAccess !== undefined) return directAccess;
  if (captureAllow.length > 0) return "firewalled";
  return capture || closedPortsFile !== undefined ? "blocked" : undefined;
}

/** Reports only a setting that the user has written, because the units and `--capture` imply it in every mesh. */
export function warnOfIdleBlocking(config: ApplicationConfig, hasJoined: boolean, log: Log): void {
  const isRequested =
    directAccessMode(config) === "blocked"
      ? config.directAccess !== undefined
      : config.instances.some(({ directAccess }) => directAccess === "blocked");
  if (isRequested && !hasJoined)
    log.warn(
      {},
      "--direct-access blocked (directAccess) closes no port, because this agent has not joined a secured mesh",
    );
}

/** Reports duplicate listen addresses, which would otherwise fail at startup as if another process held the port. */
function repeatedPorts({ listen, admin, tcp }: ApplicationSettings): SettingViolation[] {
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

function calledServices({ tcp }: ApplicationSettings, upstreams: readonly Upstream[]): string[] {
  const declared = upstreams.map(({ namespace, service }) => `${namespace}/${service}`);
  return [...tcp.map(({ service }) => service), ...declared];
}

/** Fills in the default `address` of each instance, for display in the effective settings. */
function withAddresses(of: SettingSource, { controlPlane }: ApplicationSettings): SettingSource {
  if (of.name !== "instances" || !Array.isArray(of.value)) return of;
  const isLocal = controlPlane.every(isLoopback);
  const value = of.value.map((entry: InboundInstanceSettings) => ({
    ...entry,
    address: entry.address ?? (isLocal && entry.inbound !== AUTO_ADDRESS ? LOOPBACK : AUTO_ADDRESS),
  }));
  return { ...of, value };
}

function withSpans(of: SettingSource, spans: SpanExportTarget | undefined): SettingSource {
  if (of.name !== "traces" || spans?.variable === undefined) return of;
  return { ...of, value: withoutSecrets(spans.url), source: spans.variable };
}

function withJoined(
  of: SettingSource,
  { id, stateDir }: ApplicationSettings,
  entries: readonly unknown[],
): SettingSource {
  if (of.name === "id") return { ...of, value: id };
  if (of.name === "stateDir") return { ...of, value: stateDir };
  if (of.name !== "instances") return of;
  const source = of.source === "default" ? "--service" : `${of.source}, --service`;
  return { ...of, value: withoutSecrets(entries), source };
}

/** Returns the names of the settings that the user has set but that matter only if the agent runs a command. */
export function commandOnlySettings({ sources }: ApplicationConfig): string[] {
  return sources.flatMap(({ name, source }) =>
    source !== "default" && name in commandFields ? [name] : [],
  );
}
