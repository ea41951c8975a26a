import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { RegistrableProcess } from "../harness/registrar.ts";
import type { Stage } from "../harness/stage.ts";

const INSTANCE = fileURLToPath(new URL("./version-instance.ts", import.meta.url));

/** Derives the labels from an instance name: `v2-a` gives `version=v2`. */
export function labelsOf(name: string): Map<string, string> {
  return new Map([["version", name.split("-")[0] ?? ""]]);
}

/** Starts an HTTP instance without registering it. `fault` is an HTTP status or `hang`. */
export async function startVersionInstance(
  stage: Stage,
  name: string,
  { failedShare = 0, delayMs = 0, fault = "500", faultyPath = "" } = {},
): Promise<RegistrableProcess> {
  const { child, pid } = stage.script(name, INSTANCE, [
    name,
    `${failedShare}`,
    `${delayMs}`,
    fault,
    faultyPath,
  ]);
  const port = await new Promise<number>((resolve) => child.once("message", resolve));
  return { name, port, pid, metadata: labelsOf(name) };
}

/** Runs `weir apply --wait` with a Route of each service. @returns its warnings */
export async function applyRoutes(
  stage: Stage,
  server: string,
  specs: Readonly<Record<string, object>>,
): Promise<string> {
  const file = join(stage.directory, "routes.json");
  const documents = Object.entries(specs).map(([name, spec]) => ({ kind: "Route", name, spec }));
  await writeFile(file, JSON.stringify(documents));
  const args = ["apply", "-f", file, "--wait", "--server", server];
  const { exit, stdout, stderr } = await stage.command(args);
  if (exit !== 0) throw new Error(`weir apply ended with ${exit}: ${stdout}${stderr}`);
  return stderr;
}
