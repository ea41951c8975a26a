import { join } from "node:path";
import type { ApiAccess } from "../api.ts";
import type { Image } from "../images.ts";

/** What the stand-in reads at its start. */
export interface KubeletSettings {
  readonly access: ApiAccess;
  /** For logs, volumes and claims. */
  readonly folder: string;
  readonly images: Readonly<Record<string, Image>>;
}

/** What the stand-in writes about a container that runs. */
export interface Running {
  readonly pid: number;
  /** Put before a command, it runs in the container. */
  readonly within: readonly string[];
}

/** Where the stand-in writes about a container. */
export function containerFiles(
  folder: string,
  name: { readonly namespace: string; readonly pod: string; readonly container: string },
): { readonly log: string; readonly running: string } {
  const base = join(folder, "pods", `${name.namespace}.${name.pod}.${name.container}`);
  return { log: `${base}.log`, running: `${base}.json` };
}
