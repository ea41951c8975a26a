import { execFile } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Program, Stage } from "../../../e2e/harness/stage.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { WEIR_BUNDLE_PATH } from "../../../support/programs/weir-process.ts";
import { natsServerPath } from "../images.ts";
import { NODE_IP } from "../network.ts";
import { CONTAINER_RUNTIME_DIR } from "../programs.ts";

const HERE = fileURLToPath(new URL(".", import.meta.url));

const NAMESPACES = "--mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc".split(" ");

const VOLUMES = 8;

/** A kubelet with containerd, kube-proxy, the scheduler and CoreDNS. It shares only the scenario's network. */
export class RealKubernetesNode {
  readonly #stage: Stage;
  readonly #folder: string;
  readonly #command: readonly string[];
  #first: Program | undefined;

  constructor(stage: Stage, programs: string, kubeconfig: string) {
    this.#stage = stage;
    this.#folder = join(stage.directory, "node");
    for (const name of ["var/lib", "var/log", "cni"])
      mkdirSync(join(this.#folder, name), { recursive: true });
    symlinkSync("/run", join(this.#folder, "var/run"));
    for (const [name, text] of Object.entries(settingsFiles(this.#folder, kubeconfig)))
      writeFileSync(join(this.#folder, name), text);
    const groups = ownCgroups(`weir-node-${stage.directory.slice(-6)}`);
    stage.onClose(() => this.cutPower().then(() => removeCgroups(groups)));
    const enter = `for group in ${groups.join(" ")}; do echo 0 >$group/cgroup.procs; done; exec "$@"`;
    const path = `PATH=${programs}:${CONTAINER_RUNTIME_DIR}/usr/bin:${CONTAINER_RUNTIME_DIR}/usr/sbin:${process.env["PATH"]}`;
    const boot = ["bash", join(HERE, "boot.sh"), this.#folder, kubeconfig, NODE_IP];
    this.#command = [
      "sh",
      "-ec",
      enter,
      "node",
      "env",
      "-i",
      path,
      "unshare",
      ...NAMESPACES,
      ...boot,
    ];
  }

  async packImages(): Promise<void> {
    const sources = [
      CONTAINER_RUNTIME_DIR,
      join(HERE, "../../../.."),
      join(WEIR_BUNDLE_PATH, "../../.."),
      process.execPath,
    ];
    await promisify(execFile)("bash", [
      join(HERE, "images.sh"),
      this.#folder,
      ...sources,
      natsServerPath(),
    ]);
  }

  /** Returns a default StorageClass and PersistentVolumes that are backed by folders on the node. */
  volumes(): object[] {
    const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: ["node"] }];
    const volumes = Array.from({ length: VOLUMES }, (_, i) => {
      mkdirSync(join(this.#folder, `var/disks/${i}`), { recursive: true });
      const spec = {
        storageClassName: "disks",
        accessModes: ["ReadWriteOnce"],
        capacity: { storage: "1Gi" },
        local: { path: `/var/disks/${i}` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      };
      return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: `disk-${i}` }, spec };
    });
    const kind = { apiVersion: "storage.k8s.io/v1", kind: "StorageClass" };
    const provisioner = "kubernetes.io/no-provisioner";
    return [{ ...kind, metadata: { name: "disks", annotations }, provisioner }, ...volumes];
  }

  boot(): void {
    this.#first = this.#stage.spawnCommand("node", this.#command);
  }

  /** Kills every process of the node, and keeps its disk. */
  async cutPower(): Promise<void> {
    this.#first?.signal("SIGKILL");
    await this.#first?.exited;
  }

  /** Returns the pid of the first process in a pod's only container. */
  pid(pod: string): number {
    const isFirst = (id: string): boolean => {
      try {
        const read = (name: string): string => readFileSync(`/proc/${id}/${name}`, "utf8");
        return (
          /^NSpid:.*\t1$/m.test(read("status")) && read("environ").includes(`HOSTNAME=${pod}\0`)
        );
      } catch {
        return false;
      }
    };
    const found = readdirSync("/proc").find(isFirst);
    if (found === undefined) throw new Error(`${pod} does not run`);
    return Number(found);
  }
}

function settingsFiles(folder: string, kubeconfig: string): Record<string, string> {
  const kubelet = {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    address: NODE_IP,
    clusterDNS: [NODE_IP],
    clusterDomain: "cluster.local",
    resolvConf: "",
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: "AlwaysAllow" },
    protectKernelDefaults: true,
    oomScoreAdj: 0,
    makeIPTablesUtilChains: false,
    failSwapOn: false,
    imageGCHighThresholdPercent: 100,
    volumePluginDir: "/var/lib/plugins",
    evictionHard: { "memory.available": "100Mi" },
  };
  const ipam = { type: "host-local", subnet: "10.244.1.0/24", routes: [{ dst: "0.0.0.0/0" }] };
  return {
    "kubelet.json": JSON.stringify(kubelet),
    "cni/pods.conf": JSON.stringify({ cniVersion: "0.4.0", name: "pods", type: "ptp", ipam }),
    Corefile: `. {\n bind ${NODE_IP}\n kubernetes cluster.local {\n  kubeconfig ${kubeconfig} admin\n }\n}\n`,
    "containerd.toml": [
      "version = 2",
      'disabled_plugins = ["io.containerd.internal.v1.opt"]',
      '[plugins."io.containerd.grpc.v1.cri"]',
      "disable_apparmor = true",
      "restrict_oom_score_adj = true",
      'sandbox_image = "pause:test"',
      `cni = { conf_dir = "${folder}/cni", bin_dir = "${CONTAINER_RUNTIME_DIR}/usr/lib/cni" }`,
    ].join("\n"),
  };
}

/** Creates a child of each of this process's cgroups, so that the parents' limits still apply. */
function ownCgroups(name: string): string[] {
  if (existsSync("/sys/fs/cgroup/cgroup.controllers"))
    throw new Error("the real node needs a machine with cgroups v1");
  const lines = readFileSync("/proc/self/cgroup", "utf8").matchAll(
    /^\d+:(?:name=)?([^:]+):(.*)$/gm,
  );
  return Array.from(lines, ([, controllers = "", path = ""]) => {
    const group = join("/sys/fs/cgroup", controllers, path, name);
    mkdirSync(group);
    for (const file of controllers === "cpuset" ? ["cpuset.cpus", "cpuset.mems"] : [])
      writeFileSync(join(group, file), readFileSync(join(group, "..", file)));
    // Raise the CPU share. Otherwise the node's dozens of processes together would get the share of one process.
    if (existsSync(join(group, "cpu.shares"))) writeFileSync(join(group, "cpu.shares"), "4096");
    return group;
  });
}

async function removeCgroups(groups: readonly string[]): Promise<void> {
  const remove = (group: string): true => {
    for (const entry of readdirSync(group, { withFileTypes: true }))
      if (entry.isDirectory()) remove(join(group, entry.name));
    rmdirSync(group);
    return true;
  };
  for (const group of groups) await waitUntil(`${group} is empty`, async () => remove(group));
}
