type Example = readonly [comment: string, commandLine: string];

/**
 * One to three examples for each command, shown by `--help`.
 * test/integration/cli/help.test.ts parses every example.
 */
export const EXAMPLES: Readonly<Record<string, readonly Example[]>> = {
  weir: [
    ["Start a local mesh for development", "weir dev"],
    [
      'Run a web server as the service "hello"',
      "weir agent --service hello --port 8080 -- python3 -m http.server 8080",
    ],
    ["Show the flags and examples of a command", "weir help agent"],
  ],
  "weir dev": [
    ["Start a local mesh on the default ports", "weir dev"],
    ["Also serve DNS queries for the registered services", "weir dev --dns 127.0.0.1:8600"],
  ],
  "weir demo": [["Run the demo, which starts its own temporary mesh", "weir demo"]],
  "weir server": [
    [
      "Run a single server that keeps its state across restarts",
      "weir server --state-dir /var/lib/weir",
    ],
    [
      "Add a replica to a cluster that was created with `weir init --cluster`",
      "WEIR_JOIN=$TOKEN weir server --state-dir /var/lib/weir",
    ],
    [
      "Run a replica that uses your own NATS server",
      "weir server --replica-id cp-1 --state-dir /var/lib/weir --nats nats://127.0.0.1:4222",
    ],
  ],
  "weir agent": [
    [
      'Start an application and register it as the service "orders"',
      "weir agent --service orders --port 8080 --health /healthz -- ./orders",
    ],
    [
      "Join a secured cluster, and route connections to orders:8080 through the mesh",
      "WEIR_JOIN=$TOKEN weir agent --service web --port 3000 --upstream orders:8080 -- ./web",
    ],
    [
      "Read settings from a file, and raise the request timeout",
      "weir agent --config agent.yaml --timeouts-request 1m",
    ],
  ],
  "weir capture": [
    [
      "As root, install the rules for the agent that uses this settings file",
      "weir capture --config /etc/weir/agent.yaml",
    ],
  ],
  "weir close-ports": [
    [
      "As root, close the ports that the agent of the unit weir-agent has listed",
      "weir close-ports /var/lib/weir-agent/closed-ports",
    ],
  ],
  "weir gateway": [
    [
      'Serve the Route "edge" over HTTP on a local port',
      "weir gateway --route edge --http 127.0.0.1:8080",
    ],
    [
      "Serve public HTTPS with certificates from Let's Encrypt",
      "weir gateway --route edge --http '[::]:80' --https '[::]:443' --acme letsencrypt",
    ],
  ],
  "weir kubernetes": [
    [
      "Run the controller for the cluster of a kubeconfig context",
      "weir kubernetes --context staging",
    ],
    [
      'Let pods reach the Weir service "billing" as a Kubernetes Service',
      "weir kubernetes --export-services default/billing",
    ],
  ],
  "weir config": [
    [
      "Validate an agent's settings file without starting the agent",
      "weir config agent --config agent.yaml",
    ],
  ],
  "weir config server": [
    [
      "Show the settings that a server would use with this file",
      "weir config server --config server.yaml",
    ],
  ],
  "weir config agent": [
    [
      "Show how a flag combines with a settings file",
      "weir config agent --config agent.yaml --retries-attempts 0",
    ],
  ],
  "weir config gateway": [
    [
      "Print a gateway's settings as JSON",
      "weir config gateway --route edge --http 127.0.0.1:8080 -o json",
    ],
  ],
  "weir config kubernetes": [
    [
      "Show the settings that the controller would use in this environment",
      "weir config kubernetes",
    ],
  ],
  "weir services": [
    ["List the services in all namespaces", "weir services"],
    ['List the services in the namespace "shop" as JSON', "weir services -n shop -o json"],
  ],
  "weir endpoints": [
    ['List the instances of the service "orders"', "weir endpoints orders"],
    [
      "Wait until three instances of version v2 are healthy",
      "weir endpoints orders --label version=v2 --wait 3",
    ],
  ],
  "weir explain": [
    ['Show how requests to "orders" are balanced', "weir explain orders"],
    [
      "Show which routing rule matches a specific request",
      "weir explain orders --path /reports/7 -H x-beta:yes",
    ],
  ],
  "weir stat": [
    ["Show request statistics for all services", "weir stat"],
    ["Show the details of one service, refreshed every second", "weir stat orders --watch"],
  ],
  "weir top": [
    ['Watch how requests are spread over the instances of "orders"', "weir top orders"],
    ["Print one sample from the local agent", "weir top --agent 127.0.0.1:15000 --once"],
  ],
  "weir tap": [
    ['Print requests to "orders" until Ctrl-C', "weir tap orders"],
    ["Print only failed requests, as JSON", "weir tap orders --failed -o json"],
  ],
  "weir watch": [
    ["Follow the endpoint changes of one service", "weir watch orders"],
    ['Follow all services in the namespace "shop"', "weir watch --all -n shop"],
  ],
  "weir call": [
    [
      "Call the method Get of a service that supports gRPC reflection",
      'weir call orders Get \'{"id": "7"}\'',
    ],
    [
      "Call a service without reflection, with a deadline",
      'weir call orders OrderService/Get \'{"id": "7"}\' --proto orders.proto --timeout 2s',
    ],
  ],
  "weir agents": [
    ["List the agents that are connected to one replica", "weir agents"],
    ["List the agents of the whole cluster", "weir agents --all-replicas"],
  ],
  "weir register": [
    [
      'Register a local HTTP server as an instance of "orders"',
      "weir register orders 127.0.0.1:8080",
    ],
    [
      "Register a standby database as a backup instance",
      "weir register postgres 10.0.0.6:5432 --protocol tcp --priority 1",
    ],
  ],
  "weir drain": [
    ["Drain the instance orders-1 before stopping it", "weir drain orders orders-1"],
    ["Allow up to five minutes for the drain", "weir drain orders orders-1 --deadline 5m"],
  ],
  "weir undrain": [
    ["Send requests to the drained instance orders-1 again", "weir undrain orders orders-1"],
  ],
  "weir maintenance": [
    ["Take a machine out of service before you patch it", "weir maintenance start 10.0.0.7"],
  ],
  "weir maintenance start": [
    [
      "Take all instances of a machine out of service, and wait until it may be stopped",
      "weir maintenance start 10.0.0.7 --reason patching",
    ],
    [
      "Keep the instance orders-1 out of service, even after it restarts",
      "weir maintenance start orders orders-1",
    ],
  ],
  "weir maintenance end": [["Return a machine to service", "weir maintenance end 10.0.0.7"]],
  "weir maintenance list": [["List all maintenance with its age", "weir maintenance list"]],
  "weir evict": [
    [
      "Remove the instance orders-1 without waiting for its requests to finish",
      "weir evict orders orders-1",
    ],
  ],
  "weir weight": [
    [
      "Give the instance orders-1 three times the default weight of 100",
      "weir weight orders orders-1 300",
    ],
    [
      "Set the weight of every instance of version v2 to 5",
      "weir weight orders --label version=v2 5",
    ],
    ["Return to the weight that the instance registered", "weir weight orders orders-1 --reset"],
  ],
  "weir rollout": [
    ["Start a rollout before you deploy version v2", "weir rollout start orders --to version=v2"],
    ["Follow the rollout until it finishes", "weir rollout status orders --to version=v2 --wait"],
  ],
  "weir rollout start": [
    ["Roll out version v2 with the default steps", "weir rollout start orders --to version=v2"],
    [
      "Use three steps of at least five minutes each, and wait for the result",
      "weir rollout start orders --to version=v2 --steps 5,25,100 --step-time 5m --wait",
    ],
  ],
  "weir rollout status": [
    ["List the rollouts of all services", "weir rollout status"],
    [
      "Wait up to 30 minutes for version v2 to get all traffic",
      "weir rollout status orders --to version=v2 --deadline 30m",
    ],
  ],
  "weir rollout pause": [
    ['Hold the rollout of "orders" at its current step', "weir rollout pause orders"],
  ],
  "weir rollout resume": [
    ["Continue a paused rollout and wait for the result", "weir rollout resume orders --wait"],
  ],
  "weir rollout promote": [
    ['Send all requests for "orders" to the new version now', "weir rollout promote orders"],
  ],
  "weir rollout abort": [
    [
      "Abort a rollout and wait until the change has taken effect",
      "weir rollout abort orders --wait",
    ],
  ],
  "weir rollout undo": [['Return "orders" to its previous version', "weir rollout undo orders"]],
  "weir policy": [
    ["Apply the policies in a file", "weir policy apply -f policy.yaml"],
    ['Show the policy of the service "orders"', "weir policy get orders"],
  ],
  "weir policy apply": [
    ["Apply the policies in a file", "weir policy apply -f policy.yaml"],
    ["Validate a policy file without applying it", "weir policy apply -f policy.yaml --dry-run"],
  ],
  "weir policy list": [['List the policies in the namespace "shop"', "weir policy list -n shop"]],
  "weir policy get": [['Print the policy of "orders" as JSON', "weir policy get orders -o json"]],
  "weir policy history": [
    ['List the recent changes to the policy of "orders"', "weir policy history orders"],
  ],
  "weir policy delete": [['Delete the policy of "orders"', "weir policy delete orders"]],
  "weir policy rollback": [
    ['Restore revision 3 of the policy of "orders"', "weir policy rollback orders 3"],
  ],
  "weir policy import": [
    [
      "Copy the resources of a former single server into a cluster",
      "weir policy import /var/lib/weir/policies --server cp-1:7400",
    ],
  ],
  "weir apply": [
    [
      "Apply a file and wait until every agent has received the change",
      "weir apply -f orders.yaml --wait",
    ],
    [
      "Validate all resource files in a directory without applying them",
      "weir apply -f mesh/ --dry-run",
    ],
  ],
  "weir diff": [
    [
      "Compare a directory with the live resources; exit with 1 if they differ",
      "weir diff -f mesh/",
    ],
  ],
  "weir get": [
    ["Export all resources as YAML", "weir get -o yaml"],
    ['Show the Route of the service "orders"', "weir get route orders"],
    ["List the recent revisions of a policy", "weir get policy orders --history"],
  ],
  "weir delete": [
    ['Delete the Route of the service "orders"', "weir delete route orders"],
    ["Delete all resources that a file defines", "weir delete -f orders.yaml"],
  ],
  "weir rollback": [
    ['Restore revision 3 of the Route of "orders"', "weir rollback route orders 3"],
  ],
  "weir schema": [
    [
      "Save the schema, so that an editor can validate resource files",
      "weir schema > resource.schema.json",
    ],
  ],
  "weir init": [
    [
      "Create the CA for a single server, and your operator credentials",
      "weir init --state-dir /var/lib/weir",
    ],
    [
      "Create a cluster whose replicas run their own NATS servers",
      "weir init --cluster --state-dir /var/lib/weir",
    ],
    [
      "Secure a running mesh without rejecting its existing clients",
      "weir init --state-dir /var/lib/weir --permissive",
    ],
  ],
  "weir token": [
    [
      'Create a join token for an agent of the service "orders"',
      "weir token create --service orders",
    ],
    ["List the valid tokens", "weir token list"],
  ],
  "weir token create": [
    [
      'Create a token with which ten agents of "orders" can join within a day',
      "weir token create --service orders --uses 10 --ttl 24h",
    ],
    ["Create a join token for a new control plane replica", "weir token create --role replica"],
    [
      "Create a read-only bearer token for Prometheus",
      "weir token create --role reader --name prometheus --bearer",
    ],
  ],
  "weir token list": [["List the valid tokens with their IDs", "weir token list"]],
  "weir token delete": [["Prevent further joins with a token", 'weir token delete "$TOKEN_ID"']],
  "weir token revoke": [
    ["Revoke the credentials of the machine web-3", "weir token revoke machine/web-3"],
    [
      "Preview revoking an operator together with the operator's tokens",
      "weir token revoke operator/deploy --all --dry-run",
    ],
  ],
  "weir join": [
    ["Obtain credentials with a token from `weir token create`", "WEIR_JOIN=$TOKEN weir join"],
    [
      "Store the credentials in a different directory",
      "WEIR_JOIN=$TOKEN weir join --identity .weir/staging",
    ],
  ],
  "weir regions": [["Show whether each region is connected", "weir regions"]],
  "weir region": [
    [
      "In the region us, invite the region eu",
      "weir region invite eu --export orders --failover orders",
    ],
    [
      "In the region eu, accept the invitation",
      "WEIR_JOIN=$TOKEN weir region join us --export orders --failover orders",
    ],
  ],
  "weir region invite": [
    [
      'Let "orders" fail over in both directions',
      "weir region invite eu --export orders --failover orders",
    ],
    [
      "Export a namespace through this cluster's relay",
      "weir region invite eu --export 'shop/*' --relay relay.us.example.com:15443",
    ],
  ],
  "weir region resume": [
    ["Reconnect a restored cluster whose original is gone", "weir region resume"],
  ],
  "weir region join": [
    [
      'Let "orders" fail over in both directions',
      "WEIR_JOIN=$TOKEN weir region join us --export orders --failover orders",
    ],
    [
      "Only import services, through a load balancer",
      "WEIR_JOIN=$TOKEN weir region join us --address cp.us.example.com:7400",
    ],
  ],
  "weir holders": [
    ["List all issued credentials, for example to find an ID to revoke", "weir holders"],
  ],
  "weir ca": [
    ["Show the current root certificates", "weir ca status"],
    ["Start replacing the root certificate", "weir ca rotate"],
  ],
  "weir ca status": [
    ["Show the current root certificates", "weir ca status"],
    ["Print the status as JSON, including the CA's fingerprint (pin)", "weir ca status -o json"],
  ],
  "weir ca rotate": [
    ["Rotate to a newly generated root certificate", "weir ca rotate"],
    ["Rotate to your own CA", "weir ca rotate --ca-cert mesh-ca.pem --ca-key mesh-ca.key"],
    ["Replace a root certificate whose private key was stolen", "weir ca rotate --compromised"],
  ],
  "weir security": [
    ["Show the current security mode", "weir security"],
    ["Reject unauthenticated callers from now on", "weir security strict"],
  ],
  "weir whoami": [["Show the identity that your commands use", "weir whoami"]],
  "weir can": [
    ["Check whether you may drain instances of shop/orders", "weir can drain shop/orders"],
    [
      'Check whether reader/ci may change policies in the namespace "shop"',
      "weir can policy 'shop/*' --as reader/ci",
    ],
  ],
  "weir access": [
    ['List the services that call "orders"', "weir access callers orders"],
    ["Generate access rules from the observed traffic", "weir access suggest > access.yaml"],
  ],
  "weir access callers": [['List the services that call "orders"', "weir access callers orders"]],
  "weir access suggest": [
    [
      'Save suggested rules for "orders", to review before `weir apply`',
      "weir access suggest orders > access.yaml",
    ],
  ],
  "weir xds": [
    ["Create the bootstrap file for a gRPC application", "weir xds bootstrap > bootstrap.json"],
  ],
  "weir xds bootstrap": [
    [
      'Create the bootstrap file for a gRPC application named "web"',
      "weir xds bootstrap --id web > bootstrap.json",
    ],
    [
      "Create the bootstrap file for an Envoy front proxy",
      "weir xds bootstrap --envoy --listeners listeners.json > envoy.json",
    ],
  ],
  "weir xds listeners": [
    [
      "Generate Envoy listeners from a gateway document",
      "weir xds listeners gateway.yaml > listeners.json",
    ],
  ],
  "weir haproxy": [
    [
      'Sync the HAProxy backend "orders" with the service of the same name',
      "weir haproxy --socket /run/haproxy/admin.sock orders",
    ],
    [
      'Sync the backend "be_shop" with the service "orders"',
      "weir haproxy --socket /run/haproxy/admin.sock orders=be_shop",
    ],
  ],
  "weir migrate": [["Preview a migration from the local Consul agent", "weir migrate consul"]],
  "weir migrate consul": [
    [
      "List the services that would be migrated",
      "weir migrate consul --from http://127.0.0.1:8500",
    ],
    ['Sync only the services "cart" and "users"', "weir migrate consul cart users --run"],
    ["Undo the migration by removing the copied instances", "weir migrate consul --remove"],
  ],
  "weir migrate eureka": [
    [
      "List the services that would be migrated",
      "weir migrate eureka --from http://127.0.0.1:8761/eureka",
    ],
    ["Sync all services between Eureka and Weir", "weir migrate eureka --run"],
  ],
  "weir mirror": [
    ['Sync the service "orders" with the etcd keys under shop/', "weir mirror etcd orders=shop"],
  ],
  "weir mirror etcd": [
    [
      'Sync the service "orders" with the etcd keys under shop/',
      "weir mirror etcd --to http://127.0.0.1:2379 orders=shop",
    ],
    ["Remove the mirrored entries after the migration", "weir mirror etcd orders=shop --remove"],
  ],
  "weir mirror zookeeper": [
    [
      'Sync the service "orders" with an Apache Curator path',
      "weir mirror zookeeper --to 127.0.0.1:2181 orders=/services/shop",
    ],
    [
      "Import a Finagle serverset without writing to ZooKeeper",
      "weir mirror zookeeper --format serverset --only from orders=/services/shop",
    ],
  ],
  "weir compose": [["Join the Compose project in this directory", "weir compose override"]],
  "weir compose override": [
    ["Write compose.override.yaml for the project in this directory", "weir compose override"],
    [
      "Write another file, because the project already has an override",
      "weir compose override --out compose.weir.yaml",
    ],
    [
      "Print the override for a saved configuration, without running Compose",
      "weir compose override --config project.json --out -",
    ],
  ],
  "weir inject": [
    [
      "Add the agent to a manifest; the chart's ConfigMap weir-ca contains the pin",
      'weir inject -f orders.yaml --image "$IMAGE" --pin "$PIN" > orders-meshed.yaml',
    ],
  ],
  "weir kubernetes-secret": [
    [
      "Create a Secret with a certificate; the Helm chart normally runs this command",
      "weir kubernetes-secret weir-nats --namespace weir --host weir-nats.weir.svc",
    ],
  ],
  "weir check": [
    ["Check the control plane and the local agent", "weir check"],
    ["After a deployment, wait up to two minutes for all checks to pass", "weir check --wait 2m"],
    [
      "Also check Kubernetes, and treat warnings as failures",
      "weir check --kubernetes --fail-on warning",
    ],
  ],
  "weir health": [
    ["Check the health of the control plane", "weir health"],
    ["Check the health of the local agent", "weir health --agent 127.0.0.1:15000"],
  ],
  "weir members": [
    ["List the replicas of the cluster", "weir members"],
    ["Show the cluster as the replica cp-2 sees it", "weir members --server cp-2:7400"],
  ],
  "weir alarms": [
    ["Verify that alarm notifications are delivered", "weir alarms test alarms.yaml"],
  ],
  "weir alarms test": [
    ["Send a test message to every channel in alarms.yaml", "weir alarms test alarms.yaml"],
  ],
  "weir backup": [["Back up a running cluster", "weir backup /backup/weir"]],
  "weir restore": [
    [
      "Restore the state directory of the replica cp-1 before starting the replica",
      "weir restore /backup/weir --state-dir /var/lib/weir --replica-id cp-1 --identity operator",
    ],
    [
      "Restore lost JetStream data from a running replica",
      "weir restore --to-nats --server cp-1:7400",
    ],
  ],
  "weir version": [["Print the version as JSON", "weir version -o json"]],
  "weir completion": [
    [
      "Install completion for bash",
      "weir completion bash > ~/.local/share/bash-completion/completions/weir",
    ],
    ["Install completion for fish", "weir completion fish > ~/.config/fish/completions/weir.fish"],
  ],
};
