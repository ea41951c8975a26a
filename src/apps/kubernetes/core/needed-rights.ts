/** One verb on one resource of the Kubernetes API, in all namespaces. */
export interface KubernetesRight {
  readonly verb: string;
  /** Empty for the core group. */
  readonly group: string;
  /** The resource's plural name, such as `services` or `gateways/status`. */
  readonly resource: string;
}

interface Need {
  readonly command: string;
  /** The flag that requires these permissions. If omitted, the command always requires them. */
  readonly flag?: string;
  readonly group: string;
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
}

const READ = ["list", "watch"];
const WRITE = ["create", "patch", "delete"];
const GATEWAY_GROUP = "gateway.networking.k8s.io";
const WITH_STATUS = ["gatewayclasses", "gateways", "httproutes", "grpcroutes"];
const CONTROLLER = { command: "kubernetes", group: "" };
const SERVER = { command: "server", flag: "kubernetes-accounts", group: "" };
const GATEWAYS = { ...CONTROLLER, flag: "gateway-api" };

/** The permissions that the chart's ClusterRoles grant. */
const NEEDS: readonly Need[] = [
  { ...CONTROLLER, resources: ["services", "pods"], verbs: READ },
  {
    ...CONTROLLER,
    group: "discovery.k8s.io",
    resources: ["endpointslices"],
    verbs: [...READ, ...WRITE],
  },
  { ...CONTROLLER, flag: "webhook", resources: ["limitranges"], verbs: ["list"] },
  { ...CONTROLLER, flag: "webhook", resources: ["namespaces"], verbs: ["get"] },
  { ...CONTROLLER, flag: "export-services", resources: ["services"], verbs: WRITE },
  {
    ...GATEWAYS,
    group: GATEWAY_GROUP,
    resources: [...WITH_STATUS, "referencegrants"],
    verbs: READ,
  },
  {
    ...GATEWAYS,
    group: GATEWAY_GROUP,
    resources: WITH_STATUS.map((one) => `${one}/status`),
    verbs: ["patch"],
  },
  { ...GATEWAYS, resources: ["namespaces"], verbs: READ },
  {
    ...GATEWAYS,
    resources: ["services", "serviceaccounts", "secrets"],
    verbs: ["get", ...READ, ...WRITE],
  },
  { ...GATEWAYS, group: "apps", resources: ["deployments"], verbs: ["get", ...READ, ...WRITE] },
  {
    ...CONTROLLER,
    flag: "gateway-disruption-budget",
    group: "policy",
    resources: ["poddisruptionbudgets"],
    verbs: ["get", ...READ, ...WRITE],
  },
  { ...SERVER, group: "authentication.k8s.io", resources: ["tokenreviews"], verbs: ["create"] },
  { ...SERVER, resources: ["pods"], verbs: ["get", ...READ] },
  { ...SERVER, resources: ["services", "nodes", "namespaces"], verbs: READ },
  { ...SERVER, group: "discovery.k8s.io", resources: ["endpointslices"], verbs: READ },
  { ...SERVER, group: "networking.k8s.io", resources: ["networkpolicies"], verbs: READ },
];

/** The distinct Kubernetes permissions that `weir ARGS` needs. Ignores settings from files and the environment. */
export function neededPermissions([command, ...args]: readonly string[]): KubernetesRight[] {
  const flags = args.map((arg) => arg.split("=")[0]);
  const rights = NEEDS.filter((need) => need.command === command)
    .filter(({ flag }) => flag === undefined || flags.includes(`--${flag}`))
    .flatMap(({ group, resources, verbs }) =>
      resources.flatMap((resource) => verbs.map((verb) => ({ verb, group, resource }))),
    );
  return [...new Map(rights.map((right) => [JSON.stringify(right), right])).values()];
}
