/** The entry point of the stop guard's container. Its arguments are Docker's socket and the agent's address on the bridge. */
import "../../../../shared/process/no-debugger.ts";
import { createProgramLog } from "../../../../shared/log/program-log.ts";
import { waitForStopSignal } from "../../../../shared/process/stop-signals.ts";
import { runStopGuard } from "./run-stop-guard.ts";

const [engineSocket = "", gateway = ""] = process.argv.slice(2);
const stopped = waitForStopSignal(["SIGTERM", "SIGINT"]);
const log = createProgramLog({ env: process.env, name: "stop-guard", format: "auto" });
const stop = runStopGuard({ engineSocket, gateway, log });
await stopped;
await stop();
