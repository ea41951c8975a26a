import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const VERSION = "1.34";

const PACKAGES = [
  `kubernetes-server=${VERSION}`,
  `kubernetes-client=${VERSION}`,
  "kubernetes-helm",
  "etcd",
];

const PROGRAMS = ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm"];

/**
 * The folder with Kubernetes' programs: `KUBERNETES_PROGRAMS`, or else conda-forge's, which are kept for the next run.
 * @throws Error that says how to get them
 */
export async function kubernetesPrograms(): Promise<string> {
  const given = process.env["KUBERNETES_PROGRAMS"];
  const prefix = join(tmpdir(), `weir-kubernetes-${VERSION}-${userInfo().uid}`);
  const folder = given ?? join(prefix, "bin");
  const missing = PROGRAMS.filter((name) => !existsSync(join(folder, name)));
  if (missing.length === 0) return folder;
  if (given !== undefined) throw new Error(`KUBERNETES_PROGRAMS lacks ${missing.join(", ")}`);
  const create = ["create", "--yes", "--quiet", "--prefix", prefix, "--channel", "conda-forge"];
  await promisify(execFile)("micromamba", [...create, ...PACKAGES]).catch((cause: unknown) => {
    throw new Error("install micromamba, which gets Kubernetes from conda-forge", { cause });
  });
  return folder;
}
