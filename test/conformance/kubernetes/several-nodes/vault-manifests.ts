/** One restricted service with every kind of Service that leads to it, and the pods that call it. */
import { CALLS_FOLDER, DOMAIN } from "./manifests.ts";

export const VAULT_NAMESPACE = "guarded";
export const VAULT_NODE = "node-1";
export const VAULT_NODE_PORT = 30_080;
export const ARRIVALS_FILE = `${CALLS_FOLDER}/arrivals.txt`;

/** The path of the application's preStop hook. */
export const HOOK_WAY = "pre-stop";

/** `friend` is the only permitted caller. `latecomer` makes its first call while the control plane is down. */
const VISITORS = ["friend", "stranger", "latecomer", "outsider"] as const;

export type Visitor = (typeof VISITORS)[number];

export function vaultManifests(): object[] {
  const port = { name: "http", port: 8080 };
  const selected = { selector: { app: "vault" }, ports: [port] };
  const services = {
    vault: selected,
    second: selected,
    headless: { ...selected, clusterIP: "None" },
    exposed: { ...selected, type: "NodePort", ports: [{ ...port, nodePort: VAULT_NODE_PORT }] },
    alias: { type: "ExternalName", externalName: `vault.${VAULT_NAMESPACE}.svc.${DOMAIN}` },
  };
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: VAULT_NAMESPACE } },
    ...["vault", ...VISITORS].map((name) => object("ServiceAccount", name)),
    ...Object.entries(services).map(([name, spec]) => ({ ...object("Service", name), spec })),
    vaultPod(),
    ...VISITORS.map(visitorPod),
  ];
}

function vaultPod(): object {
  const httpGet = { path: "/healthz", port: "http" };
  const container = {
    name: "app",
    image: "idle:test",
    command: ["node", "/opt/weir/vault.ts", ARRIVALS_FILE],
    ports: [{ name: "http", containerPort: 8080 }],
    startupProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, failureThreshold: 120 },
    readinessProbe: { httpGet, periodSeconds: 1, timeoutSeconds: 5 },
    livenessProbe: { httpGet, timeoutSeconds: 5 },
    lifecycle: { preStop: { httpGet: { path: `/${HOOK_WAY}`, port: "http" } } },
    volumeMounts: [{ name: "calls", mountPath: CALLS_FOLDER }],
  };
  const metadata = {
    labels: { app: "vault", "weir.mesh/agent": "true" },
    annotations: { "weir.mesh/service": "vault" },
  };
  const spec = {
    serviceAccountName: "vault",
    nodeName: VAULT_NODE,
    containers: [container],
    volumes: [{ name: "calls", hostPath: { path: CALLS_FOLDER } }],
  };
  return { ...object("Pod", "vault", metadata), spec };
}

function visitorPod(name: Visitor): object {
  const labels = name === "outsider" ? {} : { "weir.mesh/agent": "true" };
  const spec = {
    serviceAccountName: name,
    nodeName: name === "stranger" ? VAULT_NODE : "node-2",
    containers: [{ name: "app", image: "idle:test" }],
  };
  return { ...object("Pod", name, { labels }), spec };
}

function object(kind: string, name: string, metadata: object = {}): object {
  return { apiVersion: "v1", kind, metadata: { name, namespace: VAULT_NAMESPACE, ...metadata } };
}
