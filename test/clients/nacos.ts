import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { javaProgram } from "../e2e/harness/java-program.ts";
import { pythonWith } from "../e2e/harness/python-packages.ts";
import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/free-port.ts";
import type { Client } from "./client.ts";
import { aServer } from "./orders.ts";
import { asService, type ClientRegistry } from "./service-client.ts";

const SOURCES = fileURLToPath(new URL("nacos", import.meta.url));

/** Keeps what is installed and built for the next run. */
const FOLDER = join(tmpdir(), `weir-nacos-${userInfo().uid}`);

/** Clients of Nacos, each with the address of Weir and nothing else. */
export const NACOS_CLIENTS: readonly Client[] = [
  { name: "nacos-sdk-python 3.2.0", isSmall: false, run: asService(weirAsNacos, pythonClient) },
  {
    name: "nacos-client 3.2.1",
    isSmall: false,
    run: asService(weirAsNacos, () => javaProgram(join(SOURCES, "java"), FOLDER)),
  },
];

async function weirAsNacos(stage: Stage): Promise<ClientRegistry> {
  const port = await freePort();
  const api = await aServer(stage, ["--nacos", `127.0.0.1:${port}`]);
  // Clients add 1000 to the port that they are given.
  return { api, url: `127.0.0.1:${port - 1_000}` };
}

async function pythonClient(): Promise<readonly string[]> {
  const folder = join(FOLDER, "nacos-sdk-python-3.2.0");
  const packages = ["--requirement", join(SOURCES, "requirements.txt")];
  const python = await pythonWith(folder, packages, "import v2.nacos");
  return [...python, join(SOURCES, "client.py")];
}
