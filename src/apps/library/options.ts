import { z } from "zod";
import {
  type ControlPlaneDefaultFlag,
  controlPlaneAccessFields,
  identityFields,
  withTokenAddresses,
} from "../../identity/identity-fields.ts";
import type { InboundInstance } from "../../proxy/inbound-address.ts";
import {
  applyInboundSettings,
  inboundInstanceSchema,
  inboundViolations,
  withAdvertisedAddress,
} from "../../proxy/inbound-settings.ts";
import { parseLocalInstances } from "../../proxy/local-instances.ts";
import { type DataPlaneConfig, toWatchPlan, type WatchPlan } from "../../proxy/settings.ts";
import { dataPlaneShape } from "../../proxy/settings-schema.ts";
import { boundedDuration, flagField } from "../../shared/config/fields.ts";
import { parseSettings, settingsError } from "../../shared/config/parse-settings.ts";
import { filePathField } from "../../shared/config/security-fields.ts";
import { enumField, idField, nameField } from "../../shared/config/word-fields.ts";
import type { Locality } from "../../shared/core/instance.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { ownNamespace } from "../../shared/core/own-namespace.ts";
import { MAX_RESTART_HOLD_MS } from "../../shared/core/restart-hold.ts";

const meshSchema = z.strictObject({
  ...dataPlaneShape,
  // The name in gRPC targets like weir://NAME/orders, for programs with several meshes.
  name: nameField.default("default"),
  // The agent id. If empty, the host name and process id are used, which are unique among agents.
  id: z.union([z.literal(""), idField]).default(""),
  // The directory for saved endpoints. If empty, the program cannot start while the control plane is down.
  stateDir: z.string().default(""),
  // Files for connections to the control plane; they are read again for each connection.
  tls: controlPlaneAccessFields.controlPlaneTls,
  ...identityFields,
  token: z.string().min(1).optional(),
  tokenFile: filePathField.optional(),
  // The key for sticky sessions. Use the agents' key, so that agents and this program accept the same sessions.
  sessionKeyFile: filePathField.optional(),
  // Allows sending the token over a network in plaintext.
  insecure: flagField.default(false),
  // Off by default, because an instance that was killed may already have executed the call.
  grpc: z.strictObject({ retryUnavailable: flagField.default(false) }).prefault({}),
});

/** The options of a mesh, with the names, units and defaults of an agent's settings file. */
export type MeshSettings = z.input<typeof meshSchema>;

/** The complete configuration of a mesh. */
export type MeshConfig = Omit<z.output<typeof meshSchema>, "subscribe" | "services"> &
  DataPlaneConfig &
  ControlPlaneDefaultFlag & {
    /**
     * Resolves the short names of the options in another namespace. Absent if the program has chosen its namespace.
     * @throws MeshError INVALID_ARGUMENT if a name is ambiguous
     */
    readonly namesIn?: (namespace: string) => WatchPlan;
  };

/** Options that can also come from environment variables. */
const VARIABLES = {
  controlPlane: "WEIR_CONTROL_PLANE",
  namespace: "WEIR_NAMESPACE",
  join: "WEIR_JOIN",
  joinTokenFile: "WEIR_JOIN_TOKEN_FILE",
  joinPin: "WEIR_JOIN_PIN",
  identity: "WEIR_IDENTITY",
  token: "WEIR_TOKEN",
  tokenFile: "WEIR_TOKEN_FILE",
} as const;

/** @throws MeshError INVALID_ARGUMENT that names every invalid option. */
export function meshConfigFrom(
  settings: MeshSettings,
  env: Readonly<Record<string, string | undefined>>,
): MeshConfig {
  const values = settings as Readonly<Record<string, unknown>>;
  // Explicit options take precedence over environment variables.
  const unset = Object.entries(VARIABLES).filter(([name]) => values[name] === undefined);
  const parsed = parseSettings(meshSchema, {
    flags: {},
    env: Object.fromEntries(
      [...unset.map(([, variable]) => variable), "WEIR_SERVER"].map((name) => [name, env[name]]),
    ),
    file: { values, placeOf: () => "Mesh.connect" },
  });
  const given = withTokenAddresses(parsed.settings, parsed.placeOf(["controlPlane"]) === "default");
  const namesIn = (namespace: string): WatchPlan => toWatchPlan({ ...given, namespace });
  const isDerived = parsed.placeOf(["namespace"]) === "default";
  return { ...given, ...toWatchPlan(given), ...(isDerived && { namesIn }) };
}

/** Returns the configuration for the namespace of the program's identity and services. @throws MeshError */
export function inOwnNamespace(
  config: MeshConfig,
  certified: readonly ServiceKey[],
  served: readonly string[] = [],
): MeshConfig {
  const namespace = ownNamespace(certified, served);
  if (config.namesIn === undefined || namespace === config.namespace) return config;
  return { ...config, ...config.namesIn(namespace), namespace };
}

const registrationSchema = inboundInstanceSchema.omit({ id: true }).extend({
  id: idField.optional(),
  // Only an agent sets firewall rules.
  directAccess: enumField(["open", "firewalled"]).optional(),
  // How long callers hold requests for a replacement after the service's last instance has closed. Default: not at all.
  restartHold: boundedDuration({ minMs: 0, maxMs: MAX_RESTART_HOLD_MS }).optional(),
});

/** The options of an instance, as in an entry of `instances` in an agent's settings file. */
export type InstanceOptions = z.input<typeof registrationSchema>;

/**
 * Fills in the defaults of an instance. `id` defaults to `HOST:PORT`, which is stable across restarts, so a new process
 * replaces its predecessor immediately.
 * @throws MeshError INVALID_ARGUMENT that names every invalid field.
 */
export function localInstanceFrom(
  options: InstanceOptions,
  surroundings: {
    readonly namespace: string;
    readonly locality: Locality;
    readonly hostName: string;
  },
): InboundInstance {
  const placeOf = () => "mesh.register";
  const values = options as Readonly<Record<string, unknown>>;
  const { settings } = parseSettings(registrationSchema, {
    flags: {},
    env: {},
    file: { values, placeOf },
  });
  const port = settings.port ?? settings.ports?.[0]?.port ?? 0;
  const id = settings.id ?? `${surroundings.hostName}:${port}`;
  // No probe by default: the program renews its own lease, which shows that it is alive.
  const probe = settings.probe ?? NO_PROBE;
  const entry = { ...settings, id, probe };
  const { namespace, locality } = surroundings;
  const { instances, ...of } = parseLocalInstances(
    [withAdvertisedAddress(entry)],
    namespace,
    locality,
  );
  const violations = [...inboundViolations([entry]), ...of.violations];
  if (violations.length > 0) {
    const own = violations.map(({ path, description }) => ({ path: path.slice(2), description }));
    throw settingsError(own, placeOf);
  }
  const [local] = instances;
  if (local === undefined) throw new MeshError("INTERNAL", "no instance came of the options");
  return {
    ...applyInboundSettings(local, entry),
    ...(settings.restartHold !== undefined && { restartHoldMs: settings.restartHold }),
    isLookedFor: settings.probe === undefined && local.addressChoice !== undefined,
  };
}

const NO_PROBE = { none: true, interval: 2_000, timeout: 1_000, rise: 2, fall: 3 };
