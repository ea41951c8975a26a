import { linkSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../../../support/programs/run-command.ts";
import { WEIR_BUNDLE_PATH } from "../../../support/programs/weir-process.ts";
import { natsServerPath } from "../images.ts";
import { CONTAINER_RUNTIME_DIR } from "../programs.ts";
import type { RealKubernetesNode } from "./real-node.ts";

/**
 * Builds the images of `images.sh`, which each node imports when it first boots.
 * @param earlierPackage the folder with the `dist` of a release, for the image `weir:earlier`
 */
export async function packImages(
  [first, ...others]: readonly RealKubernetesNode[],
  earlierPackage = "",
): Promise<void> {
  if (first === undefined) return;
  await runCommand("bash", [
    join(import.meta.dirname, "images.sh"),
    first.folder,
    CONTAINER_RUNTIME_DIR,
    join(import.meta.dirname, "../../../.."),
    join(WEIR_BUNDLE_PATH, "../../.."),
    process.execPath,
    natsServerPath(),
    earlierPackage,
  ]);
  for (const { folder } of others)
    linkSync(join(first.folder, "images.tar"), join(folder, "images.tar"));
}
