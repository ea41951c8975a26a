import { existsSync, lstatSync, readlinkSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { FakeImage } from "../images.ts";
import { NODE_IP } from "../network.ts";
import type { ContainerSpec, PodObject } from "./objects.ts";
import type { PodEnvironment } from "./pod-inputs.ts";

/** The host's program and library paths, which every container mounts. */
const SYSTEM = ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/alternatives", "/etc/ssl"];

/** Returns a shell script that builds the container's root in a new mount namespace, and execs its arguments. */
export function containerRootScript(
  pod: PodObject,
  spec: ContainerSpec,
  image: FakeImage,
  inputs: PodEnvironment,
): string {
  const root = join(inputs.folder, ".root");
  const at = (path: string): string => quote(join(root, path));
  const bind = (from: string, to: string, mode: string): string => {
    const create = statSync(from).isDirectory()
      ? `mkdir -p ${at(to)}`
      : `mkdir -p ${at(dirname(to))}; [ -e ${at(to)} ] || : > ${at(to)}`;
    return `${create}; mount --bind -o ${mode} ${quote(from)} ${at(to)}`;
  };
  const write = (path: string, ...lines: string[]): string =>
    `printf '%s\\n' ${lines.map(quote).join(" ")} > ${at(path)}`;
  const system = (path: string): string =>
    lstatSync(path).isSymbolicLink()
      ? `ln -s ${quote(readlinkSync(path))} ${at(path)}`
      : bind(path, path, "ro");
  const mounts = (spec.volumeMounts ?? [])
    .toSorted((a, b) => a.mountPath.length - b.mountPath.length)
    .map(({ name, subPath = "", mountPath, readOnly }) =>
      bind(join(inputs.volume(name), subPath), mountPath, readOnly === true ? "ro" : "rw"),
    );
  const hostname = pod.spec.hostname ?? pod.metadata.name.slice(0, 63);
  const search = `search ${pod.metadata.namespace}.svc.cluster.local svc.cluster.local cluster.local`;
  return [
    "set -e",
    `mount -t tmpfs -o mode=755 root ${at("")}`,
    `mkdir -p ${["etc", "dev", "proc", "sys", "tmp"].map(at).join(" ")}; chmod 1777 ${at("tmp")}`,
    `mount --rbind /dev ${at("dev")}; mount --bind /proc ${at("proc")}`,
    ...SYSTEM.filter((path) => existsSync(path)).map(system),
    `mount -t tmpfs -o mode=755 programs ${at("usr/local/bin")}`,
    ...Object.entries(image.files).map(([to, from]) => bind(from, to, "ro")),
    write("etc/hosts", "127.0.0.1 localhost", "::1 localhost", `${inputs.ip} ${hostname}`),
    write("etc/resolv.conf", `nameserver ${NODE_IP}`, search, "options ndots:5"),
    write("etc/passwd", "root:x:0:0::/root:/bin/sh", "node:x:1000:1000::/home/node:/bin/sh"),
    ...mounts,
    spec.securityContext?.readOnlyRootFilesystem === true ? `mount -o remount,ro ${at("")}` : "",
    `hostname ${quote(hostname)}`,
    // Apply only `net.ipv4` sysctls, which are per network namespace. Others would affect the host.
    ...(pod.spec.securityContext?.sysctls ?? [])
      .filter(({ name }) => name.startsWith("net.ipv4."))
      .map(({ name, value }) => `echo ${quote(value)} > /proc/sys/${name.replaceAll(".", "/")}`),
    `exec chroot ${at("")} "$@"`,
  ].join("\n");
}

function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
