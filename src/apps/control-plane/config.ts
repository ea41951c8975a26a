import { hostname } from "node:os";
import { z } from "zod";
import { address, duration, words } from "../../config/fields.ts";
import { joinToken } from "../../config/identity-fields.ts";
import { logShape } from "../../config/log-fields.ts";
import { natsShape, natsViolations } from "../../config/nats-fields.ts";
import {
  type ParsedSettings,
  parseSettings,
  type RawSettings,
  type SettingViolation,
  settingsError,
} from "../../config/parse-settings.ts";
import {
  filePath,
  openPortViolations,
  securityShape,
  securityViolations,
} from "../../config/security-fields.ts";
import { idField } from "../../config/word-fields.ts";
import { DEFAULT_SETTLE_AFTER_MS } from "../../core/discovery/settling.ts";
import { hostPartOfId } from "../../core/model/names.ts";
import { DEFAULT_RETENTION_MS } from "../../core/registry/retention.ts";
import { kubernetesShape, kubernetesViolations } from "./identity/settings.ts";

export const schema = z.object({
  /** gRPC. Loopback by default, because the port is unprotected by default. */
  listen: address.default("127.0.0.1:7400"),
  /** HTTP: dashboard, health, metrics, JSON pages. */
  admin: address.default("127.0.0.1:7401"),
  /** Registrations survive a restart in this directory; without it they do not. */
  stateDir: z.string().min(1).optional(),
  /** Brings the cluster's CA into `stateDir`. */
  join: joinToken.optional(),
  /** DNS, by UDP and TCP; without it there is none. */
  dns: address.optional(),
  /** Consul's HTTP API, for programs that register or discover there; without it there is none. */
  consul: address.optional(),
  /** This replica's name. */
  replicaId: idField.default(() => hostPartOfId(hostname(), "replica")),
  /** Where clients reach this replica. Without it, other replicas send no clients here. */
  advertise: address.optional(),
  /** For this long after a start a missing instance may still exist: agents and sessions need three backoffs. */
  settleAfter: duration({ minMs: 0, maxMs: 3_600_000 }).default(DEFAULT_SETTLE_AFTER_MS),
  /** How long ended instances and services without instances are remembered. The same at all replicas. */
  retention: duration({ minMs: 5_000, maxMs: 86_400_000 }).default(DEFAULT_RETENTION_MS),
  /** HTTP for clients of Eureka, `127.0.0.1:8761` for example; without it there is none. */
  eureka: address.optional(),
  /** gRPC for clients of Nacos, which add 1000 to the port that they are given; without it there is none. */
  nacos: address.optional(),
  /** HTTP for clients of Nacos without gRPC; without it there is none. */
  nacosHttp: address.optional(),
  /** Public DNS names by which clients may reach the HTTP ports of Consul, Eureka and Nacos. */
  registryHosts: words.pipe(z.array(z.string().toLowerCase())).default([]),
  /** A file that says where alarms go; without it there are none. */
  alarms: filePath.optional(),
  ...kubernetesShape,
  ...logShape,
  ...natsShape,
  ...securityShape,
});

export type ServerConfig = z.infer<typeof schema>;

/**
 * @param isInitialised whether a state directory holds a CA
 * @throws MeshError INVALID_ARGUMENT that says what is wrong and where it was set.
 */
export function serverConfigFrom(
  raw: RawSettings,
  isInitialised: (stateDir: string) => boolean = () => false,
): ParsedSettings<ServerConfig> {
  const parsed = parseSettings(schema, raw);
  const { settings } = parsed;
  const { listen, admin, dns, consul, eureka, nacos, nacosHttp } = settings;
  const doors = {
    ...(consul && { consul }),
    ...(eureka && { eureka }),
    ...(nacos && { nacos }),
    ...(nacosHttp && { nacosHttp }),
  };
  const { stateDir, join } = settings;
  // Its ports refuse strangers from other machines, unless `insecure` allows them.
  const hasCa =
    stateDir !== undefined &&
    ((join ?? settings.kubernetesFounder) !== undefined || isInitialised(stateDir));
  const violations = [
    ...securityViolations(settings, hasCa ? {} : { listen, admin, ...doors }),
    ...joinViolations(settings),
    ...kubernetesViolations(settings, hasCa),
    ...openPortViolations(settings, { dns }),
    ...natsViolations(settings),
    ...nacosViolations(settings),
  ];
  if (violations.length > 0) throw settingsError(violations, parsed.placeOf);
  return parsed;
}

function joinViolations({ join, stateDir, nats }: ServerConfig): SettingViolation[] {
  if (join === undefined || (stateDir !== undefined && nats !== undefined)) return [];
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
