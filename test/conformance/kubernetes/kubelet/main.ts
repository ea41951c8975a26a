/** A fake scheduler, kubelet, kube-proxy and cluster DNS. Usage: `main.ts SETTINGS_FILE`. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { TestKubernetesApi } from "../api.ts";
import { NODE_IP } from "../network.ts";
import type { KubeletSettings } from "./files.ts";
import type { PodObject, SecretOrConfigMap } from "./objects.ts";
import { PodRunner } from "./pod.ts";
import { runServiceProxyAndDns } from "./services.ts";
import { type FakeNodeState, retryApiWrite } from "./shared.ts";

const ZONES = { "node-a": "zone-a", "node-b": "zone-b" };
const NODES = Object.keys(ZONES);

const settings = JSON.parse(readFileSync(process.argv[2] ?? "", "utf8")) as KubeletSettings;
const api = new TestKubernetesApi(settings.access);
const pods = new Map<string, PodRunner>();
const scheduled = new Set<string>();
let lastNumber = 1;

function refreshVolumes({ metadata }: SecretOrConfigMap): void {
  for (const pod of pods.values()) if (pod.namespace === metadata.namespace) pod.refreshVolumes();
}

function schedule({ metadata: { namespace, name, uid } }: PodObject): void {
  if (scheduled.has(uid)) return;
  const target = { name: NODES[scheduled.size % NODES.length] };
  scheduled.add(uid);
  const path = `/api/v1/namespaces/${namespace}/pods/${name}/binding`;
  void retryApiWrite(() => api.call("POST", path, { metadata: { name, uid }, target }));
}

function onPod(object: PodObject, isDeleted: boolean): void {
  const { uid, deletionGracePeriodSeconds } = object.metadata;
  if (isDeleted) {
    pods.get(uid)?.terminate(0);
    pods.delete(uid);
  } else if (object.spec.nodeName === undefined) {
    schedule(object);
  } else if (NODES.includes(object.spec.nodeName)) {
    const pod = pods.get(uid) ?? new PodRunner(node, object, ++lastNumber);
    pods.set(uid, pod);
    if (deletionGracePeriodSeconds !== undefined) pod.terminate(deletionGracePeriodSeconds);
  }
}

mkdirSync(join(settings.folder, "pods"));
const node: FakeNodeState = {
  ...settings,
  api,
  secrets: api.follow("/api/v1/secrets", refreshVolumes),
  configMaps: api.follow("/api/v1/configmaps", refreshVolumes),
};
runServiceProxyAndDns(api);
api.follow("/api/v1/pods", onPod);
for (const [name, zone] of Object.entries(ZONES)) {
  const labels = { "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone };
  const status = {
    conditions: [{ type: "Ready", status: "True" }],
    addresses: [{ type: "InternalIP", address: NODE_IP }],
  };
  await retryApiWrite(() =>
    api.call("POST", "/api/v1/nodes", { metadata: { name, labels }, status }),
  );
}
process.once("SIGTERM", () => {
  for (const pod of pods.values()) pod.kill();
  process.exit(0);
});
