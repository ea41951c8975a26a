import { onTestFinished } from "vitest";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";

/** A gateway in this process, in plaintext, for the Route `edge`. */
export async function aPlainGateway(controlPlane: string, more: object = {}) {
  const ports = { admin: "127.0.0.1:0", http: "127.0.0.1:0" };
  const settings = { route: "edge", controlPlane: [controlPlane], stateDir: scratchFolder() };
  const fileText = JSON.stringify({ ...settings, ...ports, ...more });
  const gateway = await runGateway(gatewayConfigFrom({ flags: {}, env: {}, fileText }));
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopped ??= gateway.stop();
    return stopped;
  };
  onTestFinished(stop);
  return { address: new URL(gateway.publicUrls[0] ?? "").host, stop };
}
