import { isIPv6 } from "node:net";
import { hostname } from "node:os";
import { z } from "zod";
import { DEFAULT_SETTLE_AFTER_MS } from "../../discovery/core/settling.ts";
import { parseJoinToken } from "../../identity/core/token-text.ts";
import { joinTokenSchema } from "../../identity/identity-fields.ts";
import { DEFAULT_RETENTION_MS } from "../../registry/core/retention.ts";
import { adminHostsSetting } from "../../shared/config/admin-hosts-setting.ts";
import { addressField, boundedDuration, flagField } from "../../shared/config/fields.ts";
import { logShape } from "../../shared/config/log-fields.ts";
import {
  type ParsedSettings,
  parseSettings,
  type RawSettings,
  type SettingViolation,
  settingsError,
} from "../../shared/config/parse-settings.ts";
import {
  filePathField,
  plaintextPortViolations,
  securityShape,
  securityViolations,
} from "../../shared/config/security-fields.ts";
import { setting } from "../../shared/config/setting.ts";
import { idField } from "../../shared/config/word-fields.ts";
import { hostOf, joinHostPort, splitHostPort } from "../../shared/core/host-port.ts";
import { isLoopback } from "../../shared/core/loopback.ts";
import { hostPartOfId } from "../../shared/core/names.ts";
import { DEFAULT_STATE_DIR, NO_STATE_DIR } from "../../shared/core/trust.ts";
import { alarmsShape } from "./alarms/server-settings.ts";
import { compatShape } from "./compat/settings.ts";
import { DEFAULT_PORT, defaultStateDir } from "./default-state-dir.ts";
import { advertiseProblem, natsAddressProblem } from "./identity/core/nats-members.ts";
import { kubernetesShape, kubernetesViolations } from "./identity/settings.ts";
import { natsShape, natsViolations } from "./nats-fields.ts";

const LISTEN = "<host:port> listen address for the gRPC API";
const REPLICA_ID = "<id> unique ID of this control plane replica";
const STATE_DIR =
  "<dir> directory in which resources, registrations and other state persist across restarts, or `none` to keep nothing";

export const schema = z.object({
  listen: setting(addressField.default(`127.0.0.1:${DEFAULT_PORT}`), LISTEN),
  admin: setting(
    addressField.default("127.0.0.1:7401"),
    "<host:port> listen address for the admin port, which serves the dashboard, health checks, metrics and JSON status pages",
  ),
  adminHosts: adminHostsSetting,
  stateDir: setting(z.string().min(1).optional(), STATE_DIR, {
    default: `${DEFAULT_STATE_DIR}, with a suffix for another port, another cluster or --nats`,
  }),
  join: setting(
    joinTokenSchema.optional(),
    "<token> join an existing cluster with this replica token and obtain the cluster's CA; needed only at the first start (env: WEIR_JOIN)",
  ),
  requireCa: setting(
    flagField.default(false),
    "refuse to start if --state-dir contains no CA, for example after a disk was lost",
  ),
  replicaId: setting(
    idField.default(() => hostPartOfId(hostname(), "replica")),
    REPLICA_ID,
    { default: "the ID stored in a self-managed cluster, or the host name" },
  ),
  advertise: setting(
    addressField.optional(),
    "<host:port> address at which agents and clients reach this replica. Other replicas refer clients only to replicas with an advertised address",
  ),
  settleAfter: setting(
    boundedDuration({ minMs: 0, maxMs: 3_600_000 }).default(DEFAULT_SETTLE_AFTER_MS),
    "<duration> grace period after startup for instances to register again. Missing instances are not treated as removed during the grace period",
  ),
  retention: setting(
    boundedDuration({ minMs: 5_000, maxMs: 86_400_000 }).default(DEFAULT_RETENTION_MS),
    "<duration> how long to remember removed instances and empty services. Use the same value on all replicas",
  ),
  ...compatShape,
  ...alarmsShape,
  natsProgram: setting(
    filePathField.optional(),
    "<file> nats-server executable that the replica runs in a cluster created by `weir init --cluster`",
    { default: "the bundled nats-server, or nats-server on PATH" },
  ),
  ...kubernetesShape,
  ...logShape,
  ...natsShape,
  ...securityShape,
});

const NO_CA =
  "--state-dir holds no CA; start with WEIR_JOIN set to a token of `weir token create --role replica`, restore a backup, or run `weir init` for a new cluster";

export type ServerConfig = z.infer<typeof schema> & {
  /** Set if no setting names `stateDir` and no CA needs it, so that the server may start although it cannot write there. */
  readonly isStateDirOptional?: true;
};

/** Reads a replica's NATS identity from its state directory. Returns `undefined` if it runs no NATS server. */
type NatsMemberReader = (
  stateDir: string,
) => { replicaId: string; address: string; cluster: string } | undefined;

/** Adds the defaults that depend on other settings. A replica that runs its own NATS server has a public listen address. */
function withDerivedDefaults(
  raw: RawSettings,
  isInitialised: (stateDir: string) => boolean,
  natsMemberIn: NatsMemberReader,
): ParsedSettings<ServerConfig> & { readonly violations: SettingViolation[] } {
  const plain = parseSettings(schema, raw);
  const { stateDir = DEFAULT_STATE_DIR, nats, join, advertise, natsProgram } = plain.settings;
  const mayRunNats = stateDir !== NO_STATE_DIR && !(nats && plain.settings.stateDir === undefined);
  const natsMember = mayRunNats ? natsMemberIn(stateDir) : undefined;
  const isJoining = join !== undefined && nats === undefined && !isInitialised(stateDir);
  if (natsMember === undefined && !isJoining) {
    const description = "has no effect unless `weir init --cluster` has made the cluster";
    const violations = natsProgram ? [{ path: ["natsProgram"], description }] : [];
    const standard = schema.extend({ stateDir: stateDirField(defaultStateDir(plain.settings)) });
    return { ...parseSettings<ServerConfig>(standard, raw), violations };
  }
  const own = schema.extend({
    listen: setting(
      addressField.default(defaultListen(advertise ?? natsMember?.address, join)),
      LISTEN,
    ),
    stateDir: stateDirField(stateDir),
    replicaId: setting(
      idField.default(natsMember?.replicaId || plain.settings.replicaId),
      REPLICA_ID,
    ),
  });
  const parsed = parseSettings<ServerConfig>(own, raw);
  return { ...parsed, violations: ownNatsViolations(parsed, natsMember?.cluster) };
}

function stateDirField(standard: string): z.ZodType<string> {
  return setting(z.string().min(1).default(standard), STATE_DIR);
}

/** Returns the default listen address: all interfaces, unless the cluster runs on loopback. */
function defaultListen(advertised: string | undefined, token = ""): string {
  const [first = "0.0.0.0"] = parseJoinToken(token)?.addresses ?? [];
  const known = advertised || joinHostPort(hostOf(first), DEFAULT_PORT);
  const { host, port } = splitHostPort(known);
  return isLoopback(known) ? known : joinHostPort(isIPv6(host) ? "::" : "0.0.0.0", port);
}

/** @param name the cluster's stored name, if this replica has already joined */
function ownNatsViolations(
  { settings, placeOf }: ParsedSettings<ServerConfig>,
  name = settings.cluster,
): SettingViolation[] {
  const { listen, advertise, nats, stateDir, cluster } = settings;
  const isRenamed = placeOf(["cluster"]) !== "default" && cluster !== name;
  const problems = {
    listen: natsAddressProblem(listen),
    advertise: advertise === undefined ? "" : advertiseProblem(advertise),
    nats: nats ? `the replica in ${stateDir} runs a NATS server itself; leave it out` : "",
    cluster: isRenamed ? `\`weir init --cluster\` has named it ${name}; leave it out` : "",
  };
  return Object.entries(problems).flatMap(([path, description]) =>
    description === "" ? [] : [{ path: [path], description }],
  );
}

/**
 * @param isInitialised whether a state directory holds a CA
 * @throws MeshError INVALID_ARGUMENT that says what is wrong and where it was set.
 */
export function serverConfigFrom(
  raw: RawSettings,
  isInitialised: (stateDir: string) => boolean = () => false,
  natsMemberIn: NatsMemberReader = () => undefined,
): ParsedSettings<ServerConfig> {
  const { violations: ofOwnNats, ...parsed } = withDerivedDefaults(
    raw,
    isInitialised,
    natsMemberIn,
  );
  const stateDir = parsed.settings.stateDir === NO_STATE_DIR ? undefined : parsed.settings.stateDir;
  const settings = { ...parsed.settings, stateDir };
  const { listen, admin, dns, consul, eureka, nacos, nacosHttp } = settings;
  const compatListeners = {
    ...(consul && { consul }),
    ...(eureka && { eureka }),
    ...(nacos && { nacos }),
    ...(nacosHttp && { nacosHttp }),
  };
  const { join } = settings;
  // With a CA, the ports reject unauthenticated remote callers, unless `insecure` is set.
  const hasCa =
    stateDir !== undefined &&
    ((join ?? settings.kubernetesFounder) !== undefined || isInitialised(stateDir));
  const violations = [
    ...securityViolations(settings, hasCa ? {} : { listen, admin, ...compatListeners }),
    ...(settings.requireCa && !hasCa ? [{ path: ["requireCa"], description: NO_CA }] : []),
    ...ofOwnNats,
    ...joinViolations(settings, (folder) => isInitialised(folder) && !natsMemberIn(folder)),
    ...kubernetesViolations(settings, hasCa),
    ...plaintextPortViolations(settings, { dns }),
    ...natsViolations(settings),
    ...nacosViolations(settings),
  ];
  if (violations.length > 0) throw settingsError(violations, parsed.placeOf);
  const isOptional = stateDir !== undefined && !hasCa && parsed.placeOf(["stateDir"]) === "default";
  return { ...parsed, settings: { ...settings, ...(isOptional && { isStateDirOptional: true }) } };
}

function joinViolations(
  { join, stateDir, nats }: ServerConfig,
  needsNats: (stateDir: string) => boolean,
): SettingViolation[] {
  if (join === undefined) return [];
  if (stateDir !== undefined && (nats !== undefined || !needsNats(stateDir))) return [];
  const description =
    "needs --state-dir to keep the CA in, and --nats to share it with the other replicas";
  return [{ path: ["join"], description }];
}

function nacosViolations({ nacos, tokenFile, tls }: ServerConfig): SettingViolation[] {
  if (nacos === undefined || tokenFile === undefined || tls.clientCa !== undefined) return [];
  const description =
    "clients of Nacos cannot show a token of --token-file; add --tls-client-ca, so that they show certificates, or leave one of the two out";
  return [{ path: ["nacos"], description }];
}
