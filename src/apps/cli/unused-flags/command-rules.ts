import type { ControlPlaneAccessSettings } from "../../../client/control-plane-access.ts";
import type { UnusedFlagRule } from "./rule.ts";

export interface CommandFacts {
  /** The words that select the command, such as `token create`. */
  readonly path: string;
  readonly operands: readonly string[];
  /** The parsed flags and their defaults, by camel-case name. */
  readonly options: Readonly<Record<string, unknown>>;
  /** The certificates and the token, from flags or environment variables. */
  readonly access: ControlPlaneAccessSettings;
}

type Rule = UnusedFlagRule<CommandFacts>;
type Condition = (facts: CommandFacts) => boolean;

function has(name: string): Condition {
  return ({ options }) => options[name] !== undefined;
}

function lacks(...names: readonly string[]): Condition {
  return ({ options }) => names.every((name) => options[name] === undefined);
}

const hasTlsFiles: Condition = ({ access }) => (access.ca ?? access.cert) !== undefined;

/** The rules for every command that has the connection flags. A command's own rules take precedence. */
export const CONNECTION_RULES: readonly Rule[] = [
  { flags: ["--key"], when: ({ access }) => access.cert === undefined, why: "without --cert" },
  {
    flags: ["--server-name"],
    // `weir check` also examines the certificate of a server that it cannot connect to.
    when: (facts) => !hasTlsFiles(facts) && facts.path !== "check",
    why: "without --ca or --cert",
  },
  {
    flags: ["--insecure"],
    when: hasTlsFiles,
    why: "with TLS; the server's certificate is always verified",
  },
  {
    flags: ["--insecure"],
    when: ({ access }) => (access.token ?? access.tokenFile) === undefined,
    why: "without a bearer token",
  },
];

const CONNECTION_FLAGS: readonly string[] = [
  "--server",
  "--identity",
  "--ca",
  "--cert",
  "--key",
  "--server-name",
  "--token-file",
  "--insecure",
];

const NO_NAMESPACE: Rule = {
  flags: ["--namespace"],
  why: "on this command, which is not limited to a namespace",
};

const OF_MACHINE: Rule = {
  flags: ["--namespace"],
  when: ({ operands }) => operands.length < 2,
  why: "for a machine, whose maintenance covers all namespaces",
};

const ASKS_AGENT: Rule = {
  flags: ["--server", "--identity"],
  when: has("agent"),
  why: "with --agent, which bypasses the control plane",
};

const OFFLINE: Rule = {
  flags: CONNECTION_FLAGS,
  when: has("stateDir"),
  why: "with --state-dir, which changes only local files",
};

const JSON_OVERRIDDEN: Rule = {
  flags: ["--json"],
  when: ({ options }) => options["output"] === "table",
  why: "with --output table",
};

const REGION: readonly Rule[] = [
  JSON_OVERRIDDEN,
  {
    flags: ["--namespace"],
    when: lacks("export", "callers", "failover"),
    why: "without --export, --callers or --failover",
  },
];

const REMOVAL: Rule = { flags: ["--client-cache"], when: has("remove"), why: "with --remove" };

function sourceUrl({ options }: CommandFacts): URL {
  return new URL(String(options["from"]));
}

const MIGRATION: readonly Rule[] = [
  REMOVAL,
  { flags: ["--client-cache"], when: lacks("run"), why: "without --run" },
  {
    flags: ["--output"],
    when: ({ options }) => (options["run"] ?? options["remove"]) !== undefined,
    why: "with --run or --remove; use --log-format",
  },
  {
    flags: ["--from-ca", "--from-cert", "--from-key"],
    when: (facts) => sourceUrl(facts).protocol === "http:",
    why: "unless --from is an https:// URL",
  },
  { flags: ["--from-cert"], when: lacks("fromKey"), why: "without --from-key" },
  { flags: ["--from-key"], when: lacks("fromCert"), why: "without --from-cert" },
];

/** The rules of each command. `unused-flags.test.ts` fails if a command ignores a flag and has no rule for it. */
export const COMMAND_RULES: Readonly<Record<string, readonly Rule[]>> = {
  agents: [NO_NAMESPACE],
  backup: [NO_NAMESPACE],
  "ca rotate": [NO_NAMESPACE, OFFLINE],
  "ca status": [NO_NAMESPACE],
  "compose override": [
    {
      flags: ["--file", "--project-name"],
      when: has("config"),
      why: "with --config; pass it to `docker compose config` instead",
    },
  ],
  explain: [ASKS_AGENT],
  get: [
    {
      flags: ["--output"],
      when: ({ options, operands }) =>
        options["output"] === "table" && operands.length === 2 && !options["history"],
      why: "with the value table, because a single resource is printed as YAML",
    },
  ],
  health: [
    NO_NAMESPACE,
    ASKS_AGENT,
    {
      flags: ["--token-file", "--insecure"],
      when: has("agent"),
      why: "with --agent, because the readiness check needs no token",
    },
  ],
  holders: [NO_NAMESPACE],
  "maintenance end": [OF_MACHINE],
  "maintenance list": [NO_NAMESPACE],
  "maintenance start": [OF_MACHINE],
  members: [NO_NAMESPACE],
  "migrate consul": MIGRATION,
  "migrate eureka": [
    ...MIGRATION,
    {
      flags: ["--from-password-file"],
      when: (facts) => sourceUrl(facts).username === "",
      why: "without a user in the --from URL",
    },
  ],
  "mirror etcd": [
    REMOVAL,
    {
      flags: ["--to-server-name"],
      when: (facts) => lacks("toCa", "toCert")(facts) && !Object(facts.options["to"]).isTls,
      why: "without --to-ca, --to-cert or an https:// URL in --to",
    },
  ],
  "mirror zookeeper": [REMOVAL],
  "policy import": [NO_NAMESPACE],
  "region invite": REGION,
  "region join": REGION,
  "region resume": [NO_NAMESPACE, JSON_OVERRIDDEN],
  regions: [NO_NAMESPACE, JSON_OVERRIDDEN],
  register: [{ flags: ["--drain-deadline", "--reclaim"], when: has("once"), why: "with --once" }],
  restore: [
    NO_NAMESPACE,
    {
      flags: CONNECTION_FLAGS.filter((flag) => flag !== "--identity"),
      when: lacks("toNats"),
      why: "without --to-nats, because the command then changes only local files",
    },
  ],
  schema: [NO_NAMESPACE],
  security: [
    NO_NAMESPACE,
    {
      flags: ["--force"],
      when: ({ operands }) => operands[0] !== "strict",
      why: "except when switching to strict mode",
    },
    {
      flags: ["--since"],
      when: ({ operands }) => operands[0] === "permissive",
      why: "when switching to permissive mode",
    },
  ],
  tap: [ASKS_AGENT],
  "token create": [{ flags: ["--namespace"], when: lacks("service"), why: "without --service" }],
  "token delete": [NO_NAMESPACE],
  "token list": [NO_NAMESPACE],
  "token revoke": [
    { flags: ["--namespace"], why: "on this command; write a service as service/NAMESPACE/NAME" },
  ],
  top: [ASKS_AGENT],
  whoami: [NO_NAMESPACE],
  "xds bootstrap": [
    {
      flags: CONNECTION_FLAGS,
      when: has("workload"),
      why: "with --workload, because the client connects through its agent",
    },
    { flags: ["--listeners"], when: lacks("envoy"), why: "without --envoy" },
    {
      flags: ["--output"],
      when: ({ options }) => options["output"] === "table",
      why: "with the value table, because a bootstrap file is always JSON",
    },
    {
      flags: ["--cert", "--key", "--server-name"],
      when: ({ access }) => access.ca === undefined,
      why: "on the xDS client without --ca; the client connects in plaintext",
    },
    {
      flags: ["--server-name"],
      when: lacks("envoy"),
      why: "on a gRPC client, which expects the server's address in the certificate",
    },
  ],
};
