/** Makes each start-up step of one program fail in turn, and prints what every failed start has left open. */
import { createHook } from "node:async_hooks";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:net";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { runGateway } from "../../../src/apps/agent/gateway/main.ts";
import { runMachine } from "../../../src/apps/agent/machine/main.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import { isInitialised } from "../../../src/apps/control-plane/identity/io/state/signed-authority.ts";
import { runServer } from "../../../src/apps/control-plane/main.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";

const [verb, fileText = "", ports = "[]"] = process.argv.slice(2);
const input = { flags: {}, env: {}, fileText };

function start(signal: AbortSignal) {
  if (verb === "gateway") return runGateway(gatewayConfigFrom(input), "test", { signal });
  if (verb === "server") {
    const { settings } = serverConfigFrom(
      { ...input, file: { path: "file", text: fileText } },
      isInitialised,
    );
    return runServer(settings, "test", signal);
  }
  const config = agentConfigFrom(input);
  return config.role === "machine"
    ? runMachine(config, "test", { signal })
    : runAgent(config, "test", { signal });
}

// A warm-up start joins the cluster, loads the code, and creates the process-wide timers of libraries.
await (await start(new AbortController().signal)).stop();

const HANDLES =
  /^(Timeout|TCP(SERVER)?WRAP|PIPE(SERVER)?WRAP|UDPWRAP|PROCESSWRAP|FSEVENTWRAP|WORKER)$/;
const open = new Map<number, string>();
Error.stackTraceLimit = 30;
createHook({
  init(id, type) {
    const frames = HANDLES.test(type) ? new Error().stack?.match(/\/src\/.*\.ts:\d+/g) : undefined;
    if (frames) open.set(id, `${type} of ${frames.slice(0, 3).join(" < ")}`);
  },
  destroy: (id) => void open.delete(id),
}).enable();

async function leftOpen(): Promise<string[]> {
  await waitUntil("everything is closed", () => open.size === 0, { timeoutMs: 20_000 }).catch(
    () => undefined,
  );
  const locks = readdirSync(JSON.parse(fileText).stateDir, {
    recursive: true,
    encoding: "utf8",
  }).filter((name) => name.endsWith("lock"));
  const left = [...open.values(), ...locks];
  open.clear();
  return left;
}

const report = { interrupted: 0, refused: 0, left: [] as string[] };
for (let hasStarted = false; !hasStarted && report.left.length === 0;) {
  const stop = new AbortController();
  const { signal } = stop;
  let steps = 0;
  // Every start-up step ends by calling `throwIfAborted`.
  signal.throwIfAborted = () => {
    if (steps++ === report.interrupted) stop.abort(new Error("the step failed"));
    if (signal.aborted) throw signal.reason;
  };
  try {
    await (await start(signal)).stop();
    hasStarted = true;
  } catch (error) {
    if (error !== signal.reason) throw error;
    report.interrupted++;
  }
  report.left.push(...(await leftOpen()).map((one) => `after step ${report.interrupted}: ${one}`));
}
for (const port of JSON.parse(ports)) {
  const holder = createServer().listen(port, "127.0.0.1");
  await once(holder, "listening");
  await start(new AbortController().signal).catch(
    ({ message }) => /in use/.test(message) && report.refused++,
  );
  await once(holder.close(), "close");
  report.left.push(...(await leftOpen()).map((one) => `with port ${port} in use: ${one}`));
}
process.stdout.write(JSON.stringify(report), () => process.exit(0));
