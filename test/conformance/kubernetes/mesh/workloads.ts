/** The application manifests for `npm run e2e -- kubernetes`. */

export const APP_NAMESPACE = "shop";
export const APP_PORT = 8080;
export const ORDERS_PODS = 2;

const RESTRICTED = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  runAsNonRoot: true,
  runAsUser: 1000,
  seccompProfile: { type: "RuntimeDefault" },
};

function object(apiVersion: string, kind: string, name: string, rest = {}, labels = {}) {
  return { apiVersion, kind, metadata: { name, namespace: APP_NAMESPACE, labels }, ...rest };
}

function template(
  app: string,
  container: object,
  metadata: { labels?: object; annotations?: object } = {},
) {
  return {
    metadata: { ...metadata, labels: { app, ...metadata.labels } },
    spec: {
      serviceAccountName: app,
      containers: [{ name: "app", image: "shop:test", securityContext: RESTRICTED, ...container }],
    },
  };
}

function deployment(app: string, replicas: number, pod: object) {
  const spec = { replicas, selector: { matchLabels: { app } }, template: pod };
  return object("apps/v1", "Deployment", app, { spec });
}

function service(app: string, label: string) {
  const spec = { selector: { app }, ports: [{ name: "http", port: 80, targetPort: APP_PORT }] };
  return object("v1", "Service", app, { spec }, { [label]: "true" });
}

export function restrictedNamespace(name: string): object {
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  return { apiVersion: "v1", kind: "Namespace", metadata: { name, labels } };
}

export const SERVICE_ACCOUNTS = ["orders", "web", "legacy", "report"].map((name) =>
  object("v1", "ServiceAccount", name),
);

/** The `orders` Deployment, with a webhook-injected agent, and a Service that also lists the external instance. */
export function ordersWorkload(version: string): object[] {
  const container = {
    args: ["orders", String(APP_PORT)],
    ports: [{ name: "http", containerPort: APP_PORT }],
    readinessProbe: { httpGet: { path: "/healthz", port: "http" }, periodSeconds: 1 },
  };
  const labels = { version, "weir.mesh/agent": "true" };
  const pod = template("orders", container, {
    labels,
    annotations: { "weir.mesh/service": "orders" },
  });
  return [deployment("orders", ORDERS_PODS, pod), service("orders", "weir.mesh/export")];
}

/** Pods without an agent, which the controller registers. */
export function agentlessManifests(replicas: number): object[] {
  const pod = template("legacy", { image: "idle:test" });
  return [deployment("legacy", replicas, pod), service("legacy", "weir.mesh/import")];
}

/** The `web` pod, which gets its agent from `weir inject`. */
export const WEB_POD = object("v1", "Pod", "web", {
  spec: template("web", { args: ["web", String(APP_PORT)] }).spec,
});

/** Returns a Job that gets its agent from `weir inject`. */
export function jobManifest(name: string): object {
  const { metadata, spec } = template("report", { args: ["job"] });
  const pod = { metadata, spec: { ...spec, restartPolicy: "Never" } };
  return object("batch/v1", "Job", name, { spec: { backoffLimit: 0, template: pod } });
}

export function idlePodManifest(name: string, labels: object): object {
  return object(
    "v1",
    "Pod",
    name,
    { spec: template("legacy", { image: "idle:test" }).spec },
    labels,
  );
}

/** Three ordinary services on the `default` service account. Their only mesh setting is the agent label. */
export function storeManifests(): object[] {
  const env = [{ name: "POD_IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } }];
  const httpGet = { path: "/healthz", port: APP_PORT };
  const one = (app: string, replicas: number, name: string | undefined, probe: object) => {
    const readinessProbe = { ...probe, periodSeconds: 1, timeoutSeconds: 5 };
    const container = { image: "store:test", args: [app], env, readinessProbe };
    const pod = template(app, container, { labels: { "weir.mesh/agent": "true" } });
    const spec = { selector: { app }, ports: [{ name, port: APP_PORT }] };
    return [
      deployment(app, replicas, { ...pod, spec: { containers: pod.spec.containers } }),
      object("v1", "Service", app, { spec }),
    ];
  };
  return [
    ...one("front", 1, undefined, { httpGet }),
    ...one("cart", 1, "http", { httpGet }),
    ...one("stock", 2, "grpc", { exec: { command: ["test", "!", "-e", "/tmp/unready"] } }),
  ];
}

/** A `stock` pod without an agent, used as the target of a blue-green switch. */
export function greenStockPodManifest(): object {
  const env = [{ name: "POD_IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } }];
  const readinessProbe = { tcpSocket: { port: APP_PORT }, periodSeconds: 1 };
  const { spec } = template("green", { image: "store:test", args: ["stock"], env, readinessProbe });
  return object("v1", "Pod", "green", { spec: { containers: spec.containers } }, { app: "green" });
}
