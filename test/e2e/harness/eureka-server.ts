import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { buildJavaProgram } from "./java-program.ts";
import type { Stage } from "./stage.ts";

const SOURCES = fileURLToPath(new URL("../../../bench/registries/eureka-server", import.meta.url));
const START_MS = 120_000;

/** Builds and starts the real Eureka server with Maven. @returns its URL */
export async function startEureka(stage: Stage): Promise<string> {
  const builds = join(tmpdir(), `weir-eureka-${userInfo().uid}`);
  const [java = "", ...program] = await buildJavaProgram(SOURCES, builds, "Server");
  const port = String(await freePort());
  // By default, Eureka caches its responses for 30 s.
  const fresh = "-Deureka.server.use-read-only-response-cache=false";
  stage.spawnCommand("eureka", [java, fresh, ...program, port]);
  const url = `http://127.0.0.1:${port}/eureka`;
  await waitUntil("Eureka answers", async () => (await fetch(`${url}/apps/`)).ok, {
    timeoutMs: START_MS,
  });
  return url;
}
