/** Keeps the rules that close the containers' ports across a reboot. The file is a plain script, so `nft` can load it without Weir. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import { replaceFile } from "../../../../shared/files/atomic-file.ts";
import { CONTAINER_PORTS_TABLE, type PortRules } from "../../closed-ports/core/port-rules.ts";
import type { NetworkTool } from "./host-network.ts";

const FILE_NAME = "docker-rules.nft";

export function savePortRules(
  stateDir: string,
  { script, proofAddress }: PortRules,
): Promise<void> {
  const path = join(stateDir, FILE_NAME);
  return proofAddress === undefined
    ? rm(path, { force: true })
    : replaceFile(path, (file) => file.writeFile(script));
}

/** Installs the saved rules, unless the kernel still has rules, which may be newer. @returns why that has failed */
export async function restorePortRules(
  stateDir: string,
  run: NetworkTool,
): Promise<string | undefined> {
  const path = join(stateDir, FILE_NAME);
  if (!existsSync(path)) return undefined;
  return run("nft", ["list", "table", "inet", CONTAINER_PORTS_TABLE])
    .catch(() => run("nft", ["--file", path]))
    .then(() => undefined, errorMessage);
}
