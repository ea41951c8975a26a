import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/harness/free-port.ts";

/**
 * Starts Prometheus.
 * @param discovery the service discovery part of a `scrape_configs` entry
 * @param within a command prefix, for example to run in another namespace
 * @returns a function that lists the addresses of the active targets
 */
export async function startPrometheus(
  stage: Stage,
  discovery: string,
  within: readonly string[] = [],
): Promise<() => Promise<string[]>> {
  const config = join(stage.directory, "prometheus.yml");
  await writeFile(config, `scrape_configs:\n  - job_name: services\n${discovery}`);
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [`--config.file=${config}`, `--web.listen-address=${address}`];
  const data = `--storage.tsdb.path=${join(stage.directory, "data")}`;
  stage.spawnCommand("prometheus", [...within, "prometheus", ...flags, data]);
  return async () => {
    const answer = await fetch(`http://${address}/api/v1/targets?state=active`);
    const { data } = (await answer.json()) as {
      data: { activeTargets: { discoveredLabels: { __address__: string } }[] };
    };
    return data.activeTargets.map(({ discoveredLabels }) => discoveredLabels.__address__);
  };
}
