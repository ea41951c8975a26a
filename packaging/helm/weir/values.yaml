# Required. Build it from the project's Dockerfile, and push it to a registry that the nodes can read.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Enable this if the primary address of pods is IPv6.
ipv6: false
# Only the host names of the replicas' admin port need this. All other parts read the domain from resolv.conf.
clusterDomain: cluster.local

# These settings apply to all pods of the chart.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# The user and group id of the pods, and the user id of gateways and injected agents. With 0, the cluster assigns both, as OpenShift requires.
user: 1000

server:
  replicas: 3
  # Each volume holds a replica's key and the CA. An empty class is the cluster's default; EKS has none, so also set nats.storage.className.
  storage: { size: 1Gi, className: "" }
  resources:
    requests: { cpu: 100m, memory: 192Mi }
    limits: { memory: 1Gi }
  # Roles for service accounts that are not mesh services, such as `ci/deployer: operator` or `monitoring/viewer: reader`.
  roles: {}
  # Host names of the admin port besides those of its Services, such as the name of an Ingress.
  adminHosts: []
  # Further flags of `weir server`.
  args: []
  # LoadBalancer or NodePort gives machines outside the cluster a stable address.
  service: { type: ClusterIP, annotations: {} }

controller:
  # While no controller runs, Kubernetes refuses new pods that need the webhook.
  replicas: 2
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
  # Weir services that get a Service, as NAMESPACE/SERVICE or NAMESPACE/*.
  exportServices: []
  # Further flags of `weir kubernetes`.
  args: []

# Adds the agent to new pods with the label weir.mesh/agent: "true". Without it, use `weir inject`.
webhook:
  enabled: false
  # The API server connects to this port of the controller. Private GKE clusters admit only 443 and 10250.
  port: 9443
  # A Secret with tls.crt, tls.key and ca.crt for NAME-webhook.NAMESPACE.svc. If empty, a Job creates it.
  existingSecret: ""
  # Annotations for the MutatingWebhookConfiguration, such as cert-manager.io/inject-ca-from.
  annotations: {}

# The agents that the webhook adds.
agent:
  # If empty, the agent's resources are derived from the pod's.
  resources: {}
  # `none` adds no emptyDir, for which `kubectl drain` needs a flag; a restarted agent then needs the control plane.
  volume: disk
  # What keeps other pods from the ports of an injected service. `blocked`: an init container with NET_ADMIN redirects them to the agent.
  # `open`: nothing. `firewalled`: your NetworkPolicies. If empty, `blocked` wherever Pod Security and `user` allow that container.
  directAccess: ""

# Serves the Gateway API. The controller may then read every Secret, and create Deployments in every namespace.
gatewayApi:
  enabled: false
  # The GatewayClass to create if the cluster has the CRDs. If empty, create a class yourself.
  className: weir
  controllerName: weir.mesh/gateway
  # The pods of a new Gateway.
  replicas: 2
  # Turn this off if your own PodDisruptionBudget selects a Gateway's pods, because Kubernetes evicts no pod that has two.
  disruptionBudget: true

# Lets other regions reach this cluster on port 15443 of the Service NAME-relay. See docs/tasks/regions.md.
relay:
  enabled: false
  replicas: 2
  service: { type: LoadBalancer, annotations: {} }
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 512Mi }
  # Further flags of `weir gateway`.
  args: []

nats:
  # The URLs of your own NATS, with JetStream. With none, the chart runs its own servers.
  urls: []
  # For your own NATS: a Secret, and the flags of `weir server` that get its keys as files, such as `nats-creds: user.creds`.
  secret: ""
  files: {}
  # For the chart's NATS: a Secret with password, tls.crt, tls.key and ca.crt for *.NAME-nats.NAMESPACE.svc. If empty, a Job creates it.
  existingSecret: ""
  # The image must contain a shell, as the alpine variants do.
  image: nats:2.15.4-alpine
  # Syncs each write to disk; by default, NATS syncs only every two minutes. Leave empty for NATS before 2.10.
  syncInterval: always
  # 1, 3 or 5. To change it later, see "Change the number of NATS servers" in docs/tasks/nats.md.
  replicas: 3
  storage: { size: 1Gi, className: "" }
  resources:
    requests: { cpu: 50m, memory: 64Mi }
    limits: { memory: 512Mi }
