import { natsAddress } from "../../identity/core/nats-members.ts";

/**
 * The NATS users. They differ between the standalone and clustered servers, so that replicas cannot confuse the two.
 * Pinned keys control access; the password only selects the account.
 */
export const NATS_USERS = { single: "single", cluster: "replica", system: "system" } as const;

/** The TLS file names, relative to the NATS server's directory. */
export const TLS_FILES = { cert: "cert.pem", key: "key.pem", ca: "ca.pem" } as const;

/** A random loopback port, so that other replicas cannot connect to the server. */
const PRIVATE_PORT = "127.0.0.1:-1";

export interface NatsServerPlan {
  readonly kind: "single" | "cluster";
  readonly name: string;
  /** The replica's listen address, from which the NATS ports are derived. */
  readonly listen: string;
  readonly advertise: string;
  /** Whether replicas connect to this server as clients. */
  readonly isPublic: boolean;
  readonly peers: readonly string[];
  readonly pins: readonly string[];
  readonly password: string;
}

/** Generates the nats-server config: `fixed` needs a restart, `live` is reloadable. Paths are relative to its directory. */
export function natsConfigOf(plan: NatsServerPlan): {
  readonly fixed: string;
  readonly live: string;
} {
  const { kind, name, listen, isPublic } = plan;
  const fixed = [
    "# Weir writes this file anew at each start.",
    `server_name: ${quoted(name)}`,
    `listen: ${quoted(isPublic ? natsAddress(listen, "clients") : PRIVATE_PORT)}`,
    "logtime: false",
    `ports_file_dir: ${quoted(portsFolderOf(kind))}`,
    "# The default finds a dead route after minutes.",
    'ping_interval: "3s"',
    "ping_max: 2",
    "jetstream {",
    `  store_dir: ${quoted(kind)}`,
    "  max_memory_store: 16MB",
    "  max_file_store: 512MB",
    '  sync_interval: "always"',
    "}",
    ...accountLines(plan),
  ];
  const live = [...tlsLines(plan), ...(kind === "cluster" ? clusterLines(plan) : [])];
  return { fixed: `${fixed.join("\n")}\n`, live: `${live.join("\n")}\n` };
}

/** The directory in which a server announces its ports after it has opened them. */
export function portsFolderOf(kind: string): string {
  return `${kind}-ports`;
}

function accountLines({ kind, password }: NatsServerPlan): string[] {
  const users = (user: string) => `users: [{ user: "${user}", password: ${quoted(password)} }]`;
  return [
    "accounts {",
    `  WEIR { jetstream: enabled, ${users(NATS_USERS[kind])} }`,
    `  SYS { ${users(NATS_USERS.system)} }`,
    "}",
    "system_account: SYS",
  ];
}

function tlsLines({ pins }: NatsServerPlan): string[] {
  return [
    "tls {",
    `  cert_file: "${TLS_FILES.cert}"`,
    `  key_file: "${TLS_FILES.key}"`,
    `  ca_file: "${TLS_FILES.ca}"`,
    "  verify: true",
    "  timeout: 5",
    `  pinned_certs: [${pins.toSorted().map(quoted).join(", ")}]`,
    "}",
  ];
}

function clusterLines(plan: NatsServerPlan): string[] {
  const { listen, advertise, peers, password } = plan;
  const routes = peers.map((peer) => `nats://route:${password}@${natsAddress(peer, "routes")}`);
  return [
    "cluster {",
    '  name: "weir"',
    `  listen: ${quoted(natsAddress(listen, "routes"))}`,
    `  advertise: ${quoted(natsAddress(advertise, "routes"))}`,
    "  no_advertise: true",
    `  authorization { user: "route", password: ${quoted(password)}, timeout: 5 }`,
    `  routes: [${routes.map(quoted).join(", ")}]`,
    ...tlsLines(plan).map((line) => `  ${line}`),
    "}",
  ];
}

/** Quotes a config string. NATS accepts JSON escapes for quotes and backslashes, and expands no variables in quotes. */
function quoted(text: string): string {
  return JSON.stringify(text);
}
