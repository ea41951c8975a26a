import type { Command } from "commander";
import type { CliContext } from "./context.ts";
import type { Programs } from "./programs/programs.ts";
import type { Verdict } from "./verdict.ts";

/** Gives a command its arguments, its options and its action. */
export type DefineVerb = (
  command: Command,
  context: CliContext,
  verdict: Verdict,
  programs: Programs,
) => void;

/** A verb as `weir --help` lists it. */
export interface Verb {
  readonly name: string;
  /** Empty for a hidden verb that only completion scripts use. */
  readonly description: string;
  /** It changes nothing, so without a named control plane it may use that of an agent on this machine. */
  readonly findsServer?: true;
  /** Loads the verb on demand, so that it does not wait for the packages of others. */
  readonly load: () => Promise<DefineVerb>;
}

/** By task, in the order of `weir --help`. */
export const VERB_GROUPS: Readonly<Record<string, readonly Verb[]>> = {
  Run: [
    {
      name: "dev",
      description: "run control plane and agent in one process",
      load: async () => (await import("./programs/programs.ts")).defineProgram("dev"),
    },
    {
      name: "demo",
      description: "watch load, a crash and a deploy in one minute",
      load: async () => (await import("./programs/programs.ts")).defineDemo,
    },
    {
      name: "server",
      description: "run the control plane",
      load: async () => (await import("./programs/programs.ts")).defineProgram("server"),
    },
    {
      name: "agent",
      description: "run the data plane beside an application",
      load: async () => (await import("./programs/programs.ts")).defineProgram("agent"),
    },
    {
      name: "capture",
      description: "set the nftables rules for an agent that runs without privileges",
      load: async () => (await import("./programs/programs.ts")).defineCapture(),
    },
    {
      name: "gateway",
      description: "expose the rules of a Route to clients outside the mesh",
      load: async () => (await import("./programs/programs.ts")).defineProgram("gateway"),
    },
    {
      name: "kubernetes",
      description: "join the Services, pods and Gateways of a Kubernetes cluster to the mesh",
      load: async () => (await import("./programs/programs.ts")).defineProgram("kubernetes"),
    },
    {
      name: "config",
      description: "print the effective settings of a program and their sources",
      load: async () => (await import("./config.ts")).defineConfig(),
    },
  ],
  Inspect: [
    {
      name: "services",
      findsServer: true,
      description: "list the services of all namespaces, or of one",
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
      description: "show how requests go in the whole mesh, by service, instance and caller",
      load: async () => (await import("./traffic/stat.ts")).defineStat,
    },
    {
      name: "top",
      findsServer: true,
      description: "show the requests to each endpoint as the agents send them, every second",
      load: async () => (await import("./traffic/top.ts")).defineTop,
    },
    {
      name: "tap",
      findsServer: true,
      description: "print the requests to a service as they pass the agents",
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
      description: "call a gRPC method of a service, balanced like any other call",
      load: async () => (await import("./call/call.ts")).defineCall,
    },
    {
      name: "agents",
      findsServer: true,
      description: "list connected and just disconnected agents, and how up to date they are",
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
      description: "stop new requests to an instance; SAFE means that it may be killed",
      load: async () => (await import("./drain.ts")).defineDrain,
    },
    {
      name: "undrain",
      description: "cancel a drain, so that the instance gets new requests again",
      load: async () => (await import("./drain.ts")).defineUndrain,
    },
    {
      name: "evict",
      description: "remove an instance at once: its process cannot return under this registration",
      load: async () => (await import("./drain.ts")).defineEvict,
    },
    {
      name: "weight",
      description:
        "set the weight of an instance, or of all with a label, whatever they registered",
      load: async () => (await import("./weight.ts")).defineWeight,
    },
    {
      name: "rollout",
      description: "move a service's requests to a new version in steps, and back if it is worse",
      load: async () => (await import("./routes/rollout.ts")).defineRollout,
    },
    {
      name: "policy",
      description: "set how agents balance a service, whatever its instances ask for",
      load: async () => (await import("./policy/policy.ts")).definePolicy,
    },
  ],
  Resources: [
    {
      name: "apply",
      description: "create or replace the resources of files or folders",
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
      description: "list resources, or show one or its history",
      load: async () => (await import("./resources/get.ts")).defineGet,
    },
    {
      name: "delete",
      description: "delete resources",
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
      description: "make the certificate authority of a secure cluster",
      load: async () => (await import("./identity/init.ts")).defineInit,
    },
    {
      name: "token",
      description: "make, list and revoke the tokens by which machines and people join",
      load: async () => (await import("./identity/token.ts")).defineToken,
    },
    {
      name: "join",
      description: "trade a token for an identity that commands use",
      load: async () => (await import("./identity/init.ts")).defineJoin,
    },
    {
      name: "holders",
      findsServer: true,
      description: "list the people and machines with an identity, since when, and by which token",
      load: async () => (await import("./identity/holders.ts")).defineHolders,
    },
    {
      name: "ca",
      description: "show or replace the root of the certificate authority",
      load: async () => (await import("./identity/ca.ts")).defineCa,
    },
    {
      name: "security",
      description: "show or set whether callers without an identity are refused",
      load: async () => (await import("./identity/security.ts")).defineSecurity,
    },
    {
      name: "whoami",
      findsServer: true,
      description: "show your identity on the control plane, and its rights",
      load: async () => (await import("./rights/whoami.ts")).defineWhoami,
    },
    {
      name: "can",
      findsServer: true,
      description: "ask whether an identity has a right on the control plane, and why",
      load: async () => (await import("./rights/can.ts")).defineCan,
    },
    {
      name: "access",
      findsServer: true,
      description: "list the callers of services, and suggest access rules from them",
      load: async () => (await import("./access/access.ts")).defineAccess,
    },
  ],
  Integrate: [
    {
      name: "xds",
      description: "let gRPC programs and Envoy balance by themselves, without an agent",
      load: async () => (await import("./xds/xds.ts")).defineXds,
    },
    {
      name: "haproxy",
      description: "keep the servers of a HAProxy equal to the instances of services",
      load: async () => (await import("./haproxy.ts")).defineHaproxy,
    },
    {
      name: "migrate",
      description: "move from Consul or Eureka to Weir, one program at a time, and back",
      load: async () => (await import("./migrate.ts")).defineMigrate,
    },
    {
      name: "mirror",
      description: "keep a service and its list in etcd or ZooKeeper alike, while programs move",
      load: async () => (await import("./mirror.ts")).defineMirror,
    },
    {
      name: "inject",
      description: "add the agent to the pods of Kubernetes manifests",
      load: async () => (await import("./inject/inject.ts")).defineInject,
    },
    {
      name: "kubernetes-secret",
      description: "make a Secret of the Helm chart, unless it exists",
      load: async () => (await import("./inject/secrets.ts")).defineSecret,
    },
  ],
  Operate: [
    {
      name: "check",
      description: "find out what is wrong with the mesh, why it matters, and how to fix it",
      load: async () => (await import("./check/check.ts")).defineCheck,
    },
    {
      name: "health",
      description: "show the health of the control plane or an agent; fails if unhealthy",
      load: async () => (await import("./health.ts")).defineHealth,
    },
    {
      name: "members",
      findsServer: true,
      description: "list the replicas of the cluster, and the state of NATS",
      load: async () => (await import("./members.ts")).defineMembers,
    },
    {
      name: "alarms",
      description: "try out the channels of an alarms file",
      load: async () => (await import("./alarms.ts")).defineAlarms,
    },
    {
      name: "backup",
      description: "save the durable state of every replica in a folder",
      load: async () => (await import("./backup/backup.ts")).defineBackup,
    },
    {
      name: "restore",
      description: "fill a state directory from a backup, or JetStream from a replica",
      load: async () => (await import("./backup/backup.ts")).defineRestore,
    },
    {
      name: "version",
      description: "print the version of this program",
      load: async () => (await import("./version.ts")).defineVersion,
    },
    {
      name: "completion",
      description: "print a shell script that completes commands, options and names",
      load: async () => (await import("./completion/completion.ts")).defineCompletion,
    },
    {
      name: "__complete",
      description: "",
      load: async () => (await import("./completion/completion.ts")).defineCandidates,
    },
  ],
};

export const VERBS: readonly Verb[] = Object.values(VERB_GROUPS).flat();

/** The verbs whose definitions a command line needs; `completion` describes all of them. */
export function verbsFor(args: readonly string[]): readonly Verb[] {
  const [first, second] = args.filter((arg) => !arg.startsWith("-"));
  if (first === "completion") return VERBS;
  // These two need the verb that follows them.
  const names = first === "help" || first === "__complete" ? [first, second] : [first];
  return VERBS.filter(({ name }) => names.includes(name));
}
