import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Stage } from "../harness/stage.ts";
import type { OutcomeTestCase } from "./situations.ts";

/**
 * Starts the servers in a thread of their own. Node accepts one connection per turn, and the clients' long turns would
 * make new connections wait beyond a request's timeout.
 * @returns their ports
 */
export async function startInstances(
  stage: Stage,
): Promise<Record<OutcomeTestCase["protocol"], number>> {
  const thread = new Worker(new URL("./instance-servers.ts", import.meta.url));
  stage.onClose(async () => void (await thread.terminate()));
  const [ports] = await once(thread, "message");
  return ports;
}
