import type { Command } from "commander";
import type { CliContext } from "./context.ts";
import type { ProgramLoader } from "./programs/programs.ts";
import type { CommandExitStatus } from "./verdict.ts";

/** Gives a command its arguments, its options and its action. */
export type DefineCommand = (
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
  programs: ProgramLoader,
) => void;

export interface CliCommand {
  readonly name: string;
  /** Empty for a hidden verb that only completion scripts use. */
  readonly description: string;
  /** Marks a read-only command. If no server is configured, such a command may use a local agent's control plane. */
  readonly findsServer?: true;
  /** Imports the command on demand, so that other commands do not load its dependencies. */
  readonly load: () => Promise<DefineCommand>;
}

/** The commands grouped by task, in the order of `weir --help`. */
export const COMMAND_GROUPS: Readonly<Record<string, readonly CliCommand[]>> = {
  Run: [
    {
      name: "dev",
      description: "run a control plane and an agent in one process, for local development",
      load: async () => (await import("./programs/programs.ts")).defineProgram("dev"),
    },
    {
      name: "demo",
      description: "run a one-minute demo of load balancing, an instance crash and a deployment",
      load: async () => (await import("./programs/programs.ts")).defineDemo,
    },
    {
      name: "server",
      description: "run the control plane",
      load: async () => (await import("./programs/programs.ts")).defineProgram("server"),
    },
    {
      name: "agent",
      description: "run the proxy that connects an application to the mesh",
      load: async () => (await import("./programs/programs.ts")).defineProgram("agent"),
    },
    {
      name: "capture",
      description:
        "install the nftables rules for `weir agent --capture`, so that the agent can run unprivileged",
      load: async () => (await import("./programs/programs.ts")).defineCapture(),
    },
    {
      name: "close-ports",
      description:
        "install the nftables rules that close the ports in an unprivileged agent's --closed-ports-file",
      load: async () => (await import("./programs/programs.ts")).defineClosePorts,
    },
    {
      name: "gateway",
      description: "run an ingress gateway that exposes services to clients outside the mesh",
      load: async () => (await import("./programs/programs.ts")).defineProgram("gateway"),
    },
    {
      name: "kubernetes",
      description:
        "run the controller that connects Kubernetes Services, pods and Gateways to the mesh",
      load: async () => (await import("./programs/programs.ts")).defineProgram("kubernetes"),
    },
    {
      name: "config",
      description: "print the effective settings of a Weir component and the source of each value",
      load: async () => (await import("./config.ts")).defineConfig(),
    },
  ],
  Inspect: [
    {
      name: "services",
      findsServer: true,
      description: "list the registered services",
      load: async () => (await import("./services.ts")).defineServices,
    },
    {
      name: "endpoints",
      findsServer: true,
      description: "list the instances of a service as agents see them",
      load: async () => (await import("./endpoints.ts")).defineEndpoints,
    },
    {
      name: "explain",
      findsServer: true,
      description: "show where the next request to a service goes, and why",
      load: async () => (await import("./explain.ts")).defineExplain,
    },
    {
      name: "stat",
      findsServer: true,
      description: "show request statistics for the mesh by service, instance and caller",
      load: async () => (await import("./traffic/stat.ts")).defineStat,
    },
    {
      name: "top",
      findsServer: true,
      description: "show live request statistics for each endpoint",
      load: async () => (await import("./traffic/top.ts")).defineTop,
    },
    {
      name: "tap",
      findsServer: true,
      description: "print a live log of the requests to a service",
      load: async () => (await import("./traffic/tap.ts")).defineTap,
    },
    {
      name: "watch",
      findsServer: true,
      description: "print endpoints as they are added (+), changed (~) and removed (-)",
      load: async () => (await import("./watch.ts")).defineWatch,
    },
    {
      name: "call",
      description: "call a gRPC method of a service through the mesh's load balancing",
      load: async () => (await import("./call/call.ts")).defineCall,
    },
    {
      name: "agents",
      findsServer: true,
      description:
        "list connected and recently disconnected agents, and whether they are up to date",
      load: async () => (await import("./agents.ts")).defineAgents,
    },
  ],
  "Change traffic": [
    {
      name: "register",
      description: "register an instance and keep it registered until Ctrl-C",
      load: async () => (await import("./register.ts")).defineRegister,
    },
    {
      name: "drain",
      description:
        "stop sending new requests to an instance, and print SAFE when the instance may be killed",
      load: async () => (await import("./drain.ts")).defineDrain,
    },
    {
      name: "undrain",
      description: "cancel a drain, so that the instance receives requests again",
      load: async () => (await import("./drain.ts")).defineUndrain,
    },
    {
      name: "maintenance",
      description: "take a machine or an instance out of service until you end the maintenance",
      load: async () => (await import("./maintenance.ts")).defineMaintenance,
    },
    {
      name: "evict",
      description:
        "remove an instance immediately, and prevent its registration from being renewed",
      load: async () => (await import("./drain.ts")).defineEvict,
    },
    {
      name: "weight",
      description:
        "override the load balancing weight of an instance, or of all instances with a label",
      load: async () => (await import("./weight.ts")).defineWeight,
    },
    {
      name: "rollout",
      description: "shift traffic to a new version of a service in steps, with automatic rollback",
      load: async () => (await import("./routes/rollout.ts")).defineRollout,
    },
    {
      name: "policy",
      description:
        "manage load balancing policies, which override the policy that instances register",
      load: async () => (await import("./policy/policy.ts")).definePolicy,
    },
  ],
  Resources: [
    {
      name: "apply",
      description: "create or replace resources from YAML or JSON files",
      load: async () => (await import("./resources/apply.ts")).defineApply,
    },
    {
      name: "diff",
      findsServer: true,
      description: "show what `weir apply` would change",
      load: async () => (await import("./resources/apply.ts")).defineDiff,
    },
    {
      name: "get",
      findsServer: true,
      description: "list resources, or show a single resource or its history",
      load: async () => (await import("./resources/get.ts")).defineGet,
    },
    {
      name: "delete",
      description: "delete resources, such as routes and policies",
      load: async () => (await import("./resources/apply.ts")).defineDelete,
    },
    {
      name: "rollback",
      description: "restore an earlier revision of a resource",
      load: async () => (await import("./resources/apply.ts")).defineRollback,
    },
    {
      name: "schema",
      description: "print the JSON Schema of resource files, for editors",
      load: async () => (await import("./resources/get.ts")).defineSchema,
    },
  ],
  Security: [
    {
      name: "init",
      description: "create the certificate authority (CA) for a secured cluster",
      load: async () => (await import("./identity/init.ts")).defineInit,
    },
    {
      name: "token",
      description:
        "create, list and revoke the tokens that machines and people use to join the cluster",
      load: async () => (await import("./identity/token.ts")).defineToken,
    },
    {
      name: "join",
      description: "exchange a join token for credentials that later commands use",
      load: async () => (await import("./identity/init.ts")).defineJoin,
    },
    {
      name: "holders",
      findsServer: true,
      description:
        "list the people and machines that hold credentials, with their join time and token",
      load: async () => (await import("./identity/holders.ts")).defineHolders,
    },
    {
      name: "ca",
      description: "show or rotate the root certificate of the cluster's CA",
      load: async () => (await import("./identity/ca.ts")).defineCa,
    },
    {
      name: "security",
      description: "show or set whether the mesh rejects unauthenticated callers",
      load: async () => (await import("./identity/security.ts")).defineSecurity,
    },
    {
      name: "whoami",
      findsServer: true,
      description: "show your identity and your permissions on the control plane",
      load: async () => (await import("./rights/whoami.ts")).defineWhoami,
    },
    {
      name: "can",
      findsServer: true,
      description:
        "check whether an identity has a permission on the control plane, and show the reason",
      load: async () => (await import("./rights/can.ts")).defineCanCommand,
    },
    {
      name: "access",
      findsServer: true,
      description:
        "list the callers of services, and suggest access rules based on observed traffic",
      load: async () => (await import("./access/access.ts")).defineAccess,
    },
  ],
  Integrate: [
    {
      name: "xds",
      description:
        "generate xDS configuration, so that gRPC applications and Envoy can use the mesh without an agent",
      load: async () => (await import("./xds/xds.ts")).defineXds,
    },
    {
      name: "haproxy",
      description: "keep HAProxy backends in sync with the instances of services",
      load: async () => (await import("./haproxy.ts")).defineHaproxy,
    },
    {
      name: "migrate",
      description: "migrate from Consul or Eureka to Weir, one application at a time",
      load: async () => (await import("./migrate.ts")).defineMigrate,
    },
    {
      name: "mirror",
      description: "sync service instances between Weir and etcd or ZooKeeper during a migration",
      load: async () => (await import("./mirror.ts")).defineMirror,
    },
    {
      name: "compose",
      description: "join a Docker Compose project to the mesh",
      load: async () => (await import("./compose/compose.ts")).defineCompose,
    },
    {
      name: "inject",
      description: "add the agent as a sidecar to the pods in Kubernetes manifests",
      load: async () => (await import("./inject/inject.ts")).defineInject,
    },
    {
      name: "kubernetes-secret",
      description: "create a Secret with credentials for the Helm chart, unless the Secret exists",
      load: async () => (await import("./inject/secrets.ts")).defineKubernetesSecret,
    },
  ],
  Operate: [
    {
      name: "check",
      description: "diagnose problems in the mesh and suggest fixes",
      load: async () => (await import("./check/check.ts")).defineCheck,
    },
    {
      name: "health",
      description:
        "show the health of the control plane or an agent, and exit with an error if unhealthy",
      load: async () => (await import("./health.ts")).defineHealth,
    },
    {
      name: "members",
      findsServer: true,
      description: "list the control plane replicas and show the state of NATS",
      load: async () => (await import("./members.ts")).defineMembers,
    },
    {
      name: "regions",
      findsServer: true,
      description: "list the other regions with their state and any active failover",
      load: async () => (await import("./regions/regions.ts")).defineRegions,
    },
    {
      name: "region",
      description: "connect this cluster to another cluster, for shared services and failover",
      load: async () => (await import("./regions/region.ts")).defineRegion,
    },
    {
      name: "alarms",
      description: "test the notification channels for alarms",
      load: async () => (await import("./alarms.ts")).defineAlarms,
    },
    {
      name: "backup",
      description: "back up the persistent state of every control plane replica to a directory",
      load: async () => (await import("./backup/backup.ts")).defineBackup,
    },
    {
      name: "restore",
      description:
        "restore a state directory from a backup, or restore NATS JetStream from a running replica",
      load: async () => (await import("./backup/backup.ts")).defineRestore,
    },
    {
      name: "version",
      description: "print the Weir version",
      load: async () => (await import("./version.ts")).defineVersion,
    },
    {
      name: "completion",
      description: "print a completion script for bash, zsh or fish",
      load: async () => (await import("./completion/completion.ts")).defineCompletion,
    },
    {
      name: "__complete",
      description: "",
      load: async () => (await import("./completion/completion.ts")).defineCompleteCommand,
    },
  ],
};

export const CLI_COMMANDS: readonly CliCommand[] = Object.values(COMMAND_GROUPS).flat();

/** Returns the commands that must be loaded for a command line. `completion` needs all commands. */
export function commandsToLoad(args: readonly string[]): readonly CliCommand[] {
  const [first, second] = args.filter((arg) => !arg.startsWith("-"));
  if (first === "completion") return CLI_COMMANDS;
  // `help` and `__complete` also need the command named in their argument.
  const names = first === "help" || first === "__complete" ? [first, second] : [first];
  return CLI_COMMANDS.filter(({ name }) => names.includes(name));
}
