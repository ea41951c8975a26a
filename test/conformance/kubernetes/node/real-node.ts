import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Program, Stage } from "../../../e2e/harness/stage.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { NODE_IP } from "../network.ts";
import { CONTAINER_RUNTIME_DIR } from "../programs.ts";

const HERE = fileURLToPath(new URL(".", import.meta.url));

const NAMESPACES = "--mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc".split(" ");

const VOLUMES = 8;

export interface NodeSettings {
  readonly name: string;
  readonly ip: string;
  /** The CIDR range of the node's pods. */
  readonly podRange: string;
  /** The cluster's DNS domain. */
  readonly domain: string;
  /** The command prefix that enters the node's own network. Without it, the node uses the scenario's network. */
  readonly within?: readonly string[];
  /** Further fields of the KubeletConfiguration. */
  readonly kubelet?: object;
}

const SINGLE_NODE: NodeSettings = {
  name: "node",
  ip: NODE_IP,
  podRange: "10.244.1.0/24",
  domain: "cluster.local",
};

/** A kubelet with containerd and kube-proxy. A node in the scenario's network also runs the scheduler and CoreDNS. */
export class RealKubernetesNode {
  readonly name: string;
  /** Holds the node's settings and logs, and its `/var`. */
  readonly folder: string;
  readonly #stage: Stage;
  readonly #command: readonly string[];
  #first: Program | undefined;

  constructor(stage: Stage, programs: string, kubeconfig: string, settings = SINGLE_NODE) {
    this.#stage = stage;
    this.name = settings.name;
    this.folder = join(stage.directory, this.name);
    for (const name of ["var/lib", "var/log", "cni"])
      mkdirSync(join(this.folder, name), { recursive: true });
    symlinkSync("/run", join(this.folder, "var/run"));
    for (const [name, text] of Object.entries(settingsFiles(this.folder, kubeconfig, settings)))
      writeFileSync(join(this.folder, name), text);
    const groups = ownCgroups(`weir-${this.name}-${stage.directory.slice(-6)}`);
    stage.onClose(() => this.cutPower().then(() => removeCgroups(groups)));
    const enter = `for group in ${groups.join(" ")}; do echo 0 >$group/cgroup.procs; done; exec "$@"`;
    const path = `PATH=${programs}:${CONTAINER_RUNTIME_DIR}/usr/bin:${CONTAINER_RUNTIME_DIR}/usr/sbin:${process.env["PATH"]}`;
    const boot = ["bash", join(HERE, "boot.sh"), this.folder, kubeconfig, settings.ip, this.name];
    this.#command = [
      "sh",
      "-ec",
      enter,
      "node",
      "env",
      "-i",
      path,
      ...(settings.within ?? []),
      "unshare",
      ...NAMESPACES,
      ...boot,
    ];
  }

  /** Returns a default StorageClass and PersistentVolumes that are backed by folders on the node. */
  volumes(): object[] {
    const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };
    const matchExpressions = [
      { key: "kubernetes.io/hostname", operator: "In", values: [this.name] },
    ];
    const volumes = Array.from({ length: VOLUMES }, (_, i) => {
      mkdirSync(join(this.folder, `var/disks/${i}`), { recursive: true });
      const spec = {
        storageClassName: "disks",
        accessModes: ["ReadWriteOnce"],
        capacity: { storage: "1Gi" },
        local: { path: `/var/disks/${i}` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      };
      const metadata = { name: `${this.name}-disk-${i}` };
      return { apiVersion: "v1", kind: "PersistentVolume", metadata, spec };
    });
    const kind = { apiVersion: "storage.k8s.io/v1", kind: "StorageClass" };
    const provisioner = "kubernetes.io/no-provisioner";
    // Otherwise a claim gets a volume on any node, and its pod must follow, whatever its anti-affinity.
    const volumeBindingMode = "WaitForFirstConsumer";
    const metadata = { name: "disks", annotations };
    return [{ ...kind, metadata, provisioner, volumeBindingMode }, ...volumes];
  }

  boot(): void {
    this.#first = this.#stage.spawnCommand(this.name, this.#command);
  }

  /** Kills every process of the node, and keeps its disk. */
  async cutPower(): Promise<void> {
    this.#first?.signal("SIGKILL");
    await this.#first?.exited;
  }

  /** Ends the kubelet until `startKubelet`. The node's containers and kube-proxy keep running. */
  stopKubelet(): void {
    writeFileSync(join(this.folder, "kubelet.stopped"), "");
    const config = join(this.folder, "kubelet.json");
    const pid = findProcess(`the kubelet of ${this.name}`, (read) =>
      read("cmdline").includes(config),
    );
    process.kill(pid, "SIGTERM");
  }

  startKubelet(): void {
    rmSync(join(this.folder, "kubelet.stopped"));
  }

  /** Returns the pid of the first process in a pod's container. @param argument tells several containers apart */
  pid(pod: string, argument = ""): number {
    return findProcess(
      pod,
      (read) =>
        /^NSpid:.*\t1$/m.test(read("status")) &&
        read("environ").includes(`HOSTNAME=${pod}\0`) &&
        read("cmdline").includes(argument),
    );
  }
}

/** Returns the settings of a CoreDNS that serves the cluster's names in the scenario's network. */
export function corefile(domain: string, kubeconfig: string): string {
  return `. {\n bind ${NODE_IP}\n kubernetes ${domain} {\n  kubeconfig ${kubeconfig} admin\n }\n}\n`;
}

/** Searches the scenario's PID namespace. @param isWanted gets a function that reads a file of the process in `/proc` */
function findProcess(what: string, isWanted: (read: (name: string) => string) => boolean): number {
  const found = readdirSync("/proc").find((id) => {
    try {
      return isWanted((name) => readFileSync(`/proc/${id}/${name}`, "utf8"));
    } catch {
      return false;
    }
  });
  if (found === undefined) throw new Error(`${what} does not run`);
  return Number(found);
}

function settingsFiles(
  folder: string,
  kubeconfig: string,
  settings: NodeSettings,
): Record<string, string> {
  const kubelet = {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    address: settings.ip,
    clusterDNS: [NODE_IP],
    clusterDomain: settings.domain,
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
    ...settings.kubelet,
  };
  const ipam = { type: "host-local", subnet: settings.podRange, routes: [{ dst: "0.0.0.0/0" }] };
  return {
    "kubelet.json": JSON.stringify(kubelet),
    "cni/pods.conf": JSON.stringify({ cniVersion: "0.4.0", name: "pods", type: "ptp", ipam }),
    ...(settings.within === undefined && { Corefile: corefile(settings.domain, kubeconfig) }),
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
