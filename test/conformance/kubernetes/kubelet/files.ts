import { join } from "node:path";
import type { KubernetesApiAccess } from "../api.ts";
import type { FakeImage } from "../images.ts";

/** The fake kubelet's startup settings. */
export interface KubeletSettings {
  readonly access: KubernetesApiAccess;
  /** The directory for logs, volumes and claims. */
  readonly folder: string;
  readonly images: Readonly<Record<string, FakeImage>>;
}

/** The record that the fake kubelet writes for a running container. */
export interface RunningContainer {
  readonly pid: number;
  /** A command prefix that runs a command inside the container. */
  readonly within: readonly string[];
}

/** Returns the paths of a container's log and of its process record. */
export function containerFilePaths(
  folder: string,
  name: { readonly namespace: string; readonly pod: string; readonly container: string },
): { readonly log: string; readonly running: string } {
  const base = join(folder, "pods", `${name.namespace}.${name.pod}.${name.container}`);
  return { log: `${base}.log`, running: `${base}.json` };
}
