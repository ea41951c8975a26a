import { existsSync, mkdirSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { runCommand } from "../../support/programs/run-command.ts";

const VERSION = "1.34";

const PACKAGES = [
  `kubernetes-server=${VERSION}`,
  `kubernetes-client=${VERSION}`,
  `kubernetes-node=${VERSION}`,
  "kubernetes-helm",
  "coredns",
  "etcd",
];

const PROGRAMS = [
  "etcd",
  "kube-apiserver",
  "kube-controller-manager",
  "kubectl",
  "helm",
  "kubelet",
  "coredns",
];

/** Where Debian's packages for the real node are unpacked. */
export const CONTAINER_RUNTIME_DIR = join(tmpdir(), `weir-container-runtime-${userInfo().uid}`);

/** Downloads and unpacks the container runtime, unless cached. Nothing is installed, so no daemon starts. */
export async function fetchContainerRuntime(): Promise<void> {
  if (existsSync(join(CONTAINER_RUNTIME_DIR, "complete"))) return;
  mkdirSync(CONTAINER_RUNTIME_DIR, { recursive: true });
  const script = `apt-get download busybox-static containerd containernetworking-plugins runc
    for one in *.deb; do dpkg-deb --extract "$one" .; done; rm *.deb; touch complete`;
  await runCommand("sh", ["-ec", script], { cwd: CONTAINER_RUNTIME_DIR }).catch(
    (cause: unknown) => {
      throw new Error("the real node needs Debian 12, after `apt-get update`", { cause });
    },
  );
}

/**
 * Returns the folder of Kubernetes binaries: `KUBERNETES_PROGRAMS`, or else a cached conda-forge install.
 * @throws Error with installation instructions
 */
export async function installKubernetes(): Promise<string> {
  const given = process.env["KUBERNETES_PROGRAMS"];
  const prefix = join(tmpdir(), `weir-kubernetes-${VERSION}-${userInfo().uid}`);
  const folder = given ?? join(prefix, "bin");
  const missing = PROGRAMS.filter((name) => !existsSync(join(folder, name)));
  if (missing.length === 0) return folder;
  if (given !== undefined) throw new Error(`KUBERNETES_PROGRAMS lacks ${missing.join(", ")}`);
  const create = ["create", "--yes", "--quiet", "--prefix", prefix, "--channel", "conda-forge"];
  await runCommand("micromamba", [...create, ...PACKAGES]).catch((cause: unknown) => {
    throw new Error("install micromamba, which gets Kubernetes from conda-forge", { cause });
  });
  return folder;
}
