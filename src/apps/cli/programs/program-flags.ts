import type { Command } from "commander";

/** Adds the flags of `weir server`. */
export function withServerFlags(command: Command): Command {
  return withSecurityFlags(
    withPeerFlags(
      command
        .option("--config <file>", "settings file (YAML)")
        .option("--listen <host:port>", "gRPC API (default 127.0.0.1:7400)")
        .option(
          "--admin <host:port>",
          "dashboard, health, metrics, JSON pages (default 127.0.0.1:7401)",
        )
        .option("--dns <host:port>", "answer DNS here, by UDP and TCP (default: not at all)")
        .option(
          "--consul <host:port>",
          "Consul's HTTP API, for programs that use it (usually port 8500)",
        )
        .option("--state-dir <folder>", "folder that keeps registrations across restarts")
        .option("--join <token>", "get the cluster's CA from another replica (WEIR_JOIN)")
        .option("--replica-id <id>", "unique name of this replica (default: the host name)")
        .option("--advertise <host:port>", "address of this replica for agents and clients")
        .option(
          "--settle-after <duration>",
          "time to let instances return after a start (default 30s)",
        )
        .option("--retention <duration>", "time to remember what has ended (default 1h)")
        .option("--eureka <host:port>", "serve clients of Eureka, for example on 127.0.0.1:8761")
        .option("--nacos <host:port>", "serve clients of Nacos, for example on 127.0.0.1:9848")
        .option("--nacos-http <host:port>", "serve those that use its HTTP API (usually port 8848)")
        .option(
          "--registry-hosts <names>",
          "more DNS names of the HTTP ports of other registries, separated by commas",
        )
        .option("--alarms <file>", "tell people of faults, as this file says (YAML)"),
    ),
  );
}

function withPeerFlags(command: Command): Command {
  return withNatsFlags(command)
    .option("--kubernetes-accounts", "let pods join by their service account")
    .option("--kubeconfig <file>", "how to reach Kubernetes (default: as this pod)")
    .option(
      "--kubernetes-roles <rules>",
      "accounts that are no services: NAMESPACE/ACCOUNT=ROLE,...",
    )
    .option("--kubernetes-pin-map <namespace/name>", "publish the CA's pin in this ConfigMap")
    .option("--kubernetes-founder <id>", "the replica that makes the CA while that has no pin")
    .option("--kubernetes-peers <host:port,...>", "where the other replicas get the CA")
    .option("--join-token-file <file>", "the token of their service account, for that");
}

/** Adds the flags by which a replica reaches its peers. */
function withNatsFlags(command: Command): Command {
  return command
    .option(
      "--nats <urls>",
      "share records with other replicas over these servers, nats://HOST:PORT,...",
    )
    .option("--cluster <name>", "name of the cluster of this replica (default weir)")
    .option("--nats-creds <file>", "log in to NATS with a .creds file")
    .option("--nats-nkey <file>", "or with the seed of an nkey")
    .option("--nats-user <name>", "or as a user, with --nats-password-file")
    .option("--nats-password-file <file>", "password of that user")
    .option("--nats-token-file <file>", "or with a token")
    .option("--nats-ca <file>", "use TLS to NATS and trust this CA (PEM), or `system`")
    .option("--nats-cert <file>", "client certificate for NATS")
    .option("--nats-key <file>", "private key of that certificate")
    .option("--policy-copies <1|3>", "number of NATS servers that store each policy");
}

/** Adds the flags of every program that runs until it is stopped. */
export function withLogFlags(command: Command): Command {
  return command.option(
    "--log-format <auto|text|json|ecs>",
    "text for people, json for programs, ecs for Elastic (default auto: text in a terminal, else json)",
  );
}

/** Adds the flags of every program that listens on ports. */
function withSecurityFlags(command: Command): Command {
  return withLogFlags(command)
    .option("--tls-cert <file>", "use TLS on every port, with this certificate (PEM)")
    .option("--tls-key <file>", "private key of that certificate")
    .option("--tls-client-ca <file>", "require client certificates signed by this CA")
    .option("--token-file <file>", "require one of these tokens; each line is NAME:TOKEN or TOKEN")
    .option("--insecure", "allow plaintext connections from other machines");
}

/** Adds the flags of `weir agent`. */
export function withAgentFlags(command: Command): Command {
  const withOwn = withSecurityFlags(
    command
      .option("--config <file>", "settings file (YAML)")
      .option("--config-text <yaml>", "what that file would hold, for containers")
      .option("--control-plane <host:port,...>", "control planes, tried in turn")
      .option("--listen <host:port>", "port for requests of applications (default 127.0.0.1:15001)")
      .option("--admin <host:port>", "metrics and readiness (default 127.0.0.1:15000)")
      .option("--state-dir <folder>", "folder that keeps the last known endpoints")
      .option("--join <token>", "trade this token for the identity of a service (WEIR_JOIN)")
      .option("--join-token-file <file>", "or join with the token of a Kubernetes service account")
      .option("--join-pin <pin>", "the pin of the cluster's CA, for --join-token-file")
      .option("--identity <folder>", "where the identity is kept (default: in --state-dir)")
      .option(
        "--workload-dir <folder>",
        "keep certificates there for Envoy, gRPC and SPIFFE clients",
      )
      .option("--namespace <name>", "of services that are named without one (default: default)")
      .option("--id <id>", "unique name of this agent (default: host name and port)")
      .option("--service <name>", "register an instance of this service, which listens on --port")
      .option("--port <n>", "port of that instance")
      .option("--protocol <http1|http2|grpc|tcp>", "what it speaks there (default http1)")
      .option("--health <path>", "its HTTP health check (default: whether the port accepts)")
      .option(
        "--address <host>",
        "its address for other agents, or auto: the interface that reaches the control plane (default: 127.0.0.1 if that runs here, else auto)",
      )
      .option(
        "--inbound <auto|host:port>",
        "take the requests for it here, and tell clients how busy it is; auto picks address and port (default: auto once joined, else none)",
      )
      .option("--instance <id>", "its id (default: host name and port)")
      .option("--drain-deadline <duration>", "how long a stop waits for other agents (default 20s)")
      .option(
        "--control-plane-tls-ca <file>",
        "use TLS to the control plane and trust this CA, or `system`",
      )
      .option("--control-plane-tls-cert <file>", "client certificate for the control plane")
      .option("--control-plane-tls-key <file>", "private key of that certificate")
      .option(
        "--control-plane-tls-server-name <name>",
        "name in the control plane's certificate, if it differs from its address",
      )
      .option("--control-plane-token-file <file>", "token for the control plane (or WEIR_TOKEN)")
      .option("--traces <url>", "send spans of traced requests to this collector (OTLP over HTTP)")
      .option(
        "--workers <n|auto>",
        "processes that take requests; auto is one for each core (default 1)",
      )
      .option("--take-over", "share the ports with a running agent, to replace it"),
  );
  return withCommandFlags(withOwn);
}

/** Adds the flags of `weir gateway`. */
export function withGatewayFlags(command: Command): Command {
  return withLogFlags(command)
    .option("--config <file>", "settings file (YAML)")
    .option("--config-text <yaml>", "what that file would hold, for containers")
    .option("--route <name>", "expose the rules of this Route")
    .option("--https <host:port>", "public port for HTTPS, for example 0.0.0.0:443")
    .option("--https-cert <file>", "its certificate (PEM); the settings file can list more")
    .option("--https-key <file>", "private key of that certificate")
    .option("--http <host:port>", "public port for HTTP; it redirects if there is one for HTTPS")
    .option("--trust-forwarded-for <networks>", "load balancers whose X-Forwarded headers count")
    .option("--control-plane <host:port,...>", "control planes, tried in turn")
    .option("--admin <host:port>", "metrics and readiness (default 127.0.0.1:15002)")
    .option("--state-dir <folder>", "folder that keeps the last known routes and endpoints")
    .option("--join <token>", "trade this token for the identity of a service (WEIR_JOIN)")
    .option("--join-token-file <file>", "or join with the token of a Kubernetes service account")
    .option("--join-pin <pin>", "the pin of the cluster's CA, for --join-token-file")
    .option("--identity <folder>", "where the identity is kept (default: in --state-dir)")
    .option("--insecure", "allow plaintext from other machines on --admin")
    .option(
      "--workers <n|auto>",
      "processes that take requests; auto is one for each core (default 1)",
    )
    .option("--take-over", "share the ports with a running gateway, to replace it");
}

/** Adds the flags of `weir kubernetes`. */
export function withKubernetesFlags(command: Command): Command {
  return withLogFlags(command)
    .option("--config <file>", "settings file (YAML)")
    .option(
      "--kubeconfig <file>",
      "the cluster (default: KUBECONFIG, this pod's, or ~/.kube/config)",
    )
    .option("--context <name>", "context of that file (default: its current one)")
    .option(
      "--export-services <namespace/service,...>",
      "create Services for these; NAMESPACE/* for all",
    )
    .option("--cluster-name <name>", "marks the instances of this cluster (default: from a uid)")
    .option("--control-plane <host:port,...>", "control planes, tried in turn")
    .option("--admin <host:port>", "metrics and readiness (default 127.0.0.1:15003)")
    .option("--state-dir <folder>", "folder that keeps its identity")
    .option("--join <token>", "trade this token for an identity (WEIR_JOIN)")
    .option("--join-token-file <file>", "or join with the token of a Kubernetes service account")
    .option("--join-pin <pin>", "the pin of the cluster's CA, for --join-token-file")
    .option("--image <name>", "Weir's image, for the pods that the controller makes or changes")
    .option("--pod-control-plane <host:port,...>", "as those reach it (default: --control-plane)")
    .option("--gateway-api", "serve Gateways, HTTPRoutes and GRPCRoutes")
    .option(
      "--gateway-controller <name>",
      "controllerName of its classes (default weir.mesh/gateway)",
    )
    .option("--gateway-replicas <n>", "pods of a new Gateway (default 2)")
    .option("--webhook <host:port>", "add the agent to new pods that the API server sends here")
    .option("--webhook-cert <file>", "its certificate (PEM), for the DNS name of its Service")
    .option("--webhook-key <file>", "private key of that certificate")
    .option("--identity <folder>", "where the identity is kept (default: in --state-dir)")
    .option("--insecure", "allow plaintext from other machines on --admin");
}

/** Adds the flags for the command of `weir agent -- COMMAND`. */
function withCommandFlags(command: Command): Command {
  return command
    .option("--stop-timeout <duration>", "time for the command to end before SIGKILL (default 45s)")
    .option("--stop-signals <names>", "further signals that drain and stop it, like SIGWINCH")
    .option("--forward-sighup", "pass SIGHUP on to the command, besides reloading the agent")
    .option("--share-terminal", "give the command /dev/tty and Ctrl-C, without a drain before it");
}

/** Adds the flags of `weir dev`. */
export function withDevFlags(command: Command): Command {
  return withLogFlags(command)
    .option("--config <file>", "settings file of the agent (YAML)")
    .option("--state-dir <folder>", "folder for the state of both (default .weir)")
    .option("--server-listen <host:port>", "gRPC API of the control plane (default 127.0.0.1:7400)")
    .option("--server-admin <host:port>", "its health and metrics (default 127.0.0.1:7401)")
    .option("--dns <host:port>", "answer DNS here, by UDP and TCP (default: not at all)")
    .option("--consul <host:port>", "its Consul API, for programs that use it (usually port 8500)")
    .option("--eureka <host:port>", "serve clients of Eureka, for example on 127.0.0.1:8761")
    .option("--nacos <host:port>", "serve clients of Nacos, for example on 127.0.0.1:9848")
    .option("--nacos-http <host:port>", "serve those that use its HTTP API (usually port 8848)")
    .option("--listen <host:port>", "port for requests of applications (default 127.0.0.1:15001)")
    .option("--admin <host:port>", "the agent's metrics and readiness (default 127.0.0.1:15000)")
    .option("--settle-after <duration>", "time to let instances return after a start (default 2s)")
    .option("--token-file <file>", "require one of these tokens; each line is NAME:TOKEN or TOKEN")
    .option("--insecure", "allow plaintext connections from other machines");
}
