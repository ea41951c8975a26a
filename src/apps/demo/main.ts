import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { createProgramLog } from "../../shared/log/program-log.ts";
import { devConfigFrom } from "../dev/config.ts";
import { runDev } from "../dev/main.ts";
import { Mesh } from "../library/main.ts";
import { wrapParagraph } from "./paragraph.ts";
import { type DemoMesh, runDemoScenes, type ServiceProcess } from "./story.ts";

/** The path works both in the sources (.ts) and in the package (.js). */
const PLAIN_SERVICE = fileURLToPath(
  new URL(`./plain-service${extname(import.meta.url)}`, import.meta.url),
);

const SCENE_MS = 9_000;

const ANY_PORT = "127.0.0.1:0";

export interface RunningDemo {
  /** Resolves with the number of failed requests. Rejects when the demo cannot continue. */
  readonly ended: Promise<number>;
  stop(): Promise<void>;
}

/** @param tell prints a paragraph */
export async function runDemo(
  softwareVersion: string,
  tell: (text: string) => void,
  sceneMs = SCENE_MS,
): Promise<RunningDemo> {
  // Routine log lines would interrupt the text of the demo.
  process.env["WEIR_LOG_LEVEL"] ??= "warn";
  const stateDir = mkdtempSync(join(tmpdir(), "weir-demo-"));
  const flags = {
    serverListen: ANY_PORT,
    serverAdmin: ANY_PORT,
    listen: ANY_PORT,
    admin: ANY_PORT,
  };
  const dev = await runDev(
    devConfigFrom({ flags: { ...flags, stateDir }, env: {} }),
    softwareVersion,
  );
  const log = createProgramLog({ env: process.env, name: "demo", format: "text" });
  const mesh = await Mesh.connect({ controlPlane: [dev.server.grpcAddress], log });
  const agentUrl = `http://${dev.agent.listenAddress}`;
  const stopProcesses = new Set<() => void>();

  const start: DemoMesh["start"] = async (service, name, asks = []): Promise<ServiceProcess> => {
    const child = fork(PLAIN_SERVICE, [name, agentUrl, ...asks]);
    const kill = (): void => void child.kill("SIGKILL");
    stopProcesses.add(kill);
    const [port] = (await once(child, "message")) as [number];
    const probe = { http: "/health", interval: "1s" };
    const registration = await mesh.register({ service, id: name, port, probe });
    return {
      name,
      kill,
      async retire() {
        const report = await registration.close();
        kill();
        return report;
      },
    };
  };

  return {
    ended: runDemoScenes({ agentUrl, sceneMs, start }, (text) => tell(wrapParagraph(text))),
    async stop() {
      // While an instance is registered, its probe would report the killed process.
      await mesh.close();
      for (const kill of stopProcesses) kill();
      await dev.stop();
      rmSync(stateDir, { recursive: true, force: true });
    },
  };
}
