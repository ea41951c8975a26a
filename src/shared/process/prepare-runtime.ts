import { limitReplicaHeap } from "./release-memory.ts";
import { isTestedNode, setHeapGrowth, setStartFlags } from "./v8-flags.ts";

/**
 * Prepares Node for one of Weir's long-running programs, before its code is loaded. The library must not call it.
 * @param command the first argument of `weir`
 * @returns why the program cannot run on this version of Node, if it cannot
 */
export async function prepareRuntime(command: string): Promise<string | undefined> {
  setStartFlags();
  // A proxy would never get back the young generation that its start-up needs. `limitHeapGrowth` takes over afterwards.
  if (command === "agent" || command === "gateway")
    setHeapGrowth({ mayYoungGrow: false, oldPercent: 0 });
  if (command === "server") limitReplicaHeap();
  // The controller works in rare bursts, after which V8 would keep a young generation of up to 130 MB.
  if (command === "kubernetes") setHeapGrowth({ mayYoungGrow: false, oldPercent: 30 });
  // The probes take 2 MB, and the test suite has already run them on the tested version.
  if (isTestedNode()) return undefined;
  const missing = (await import("./private-interfaces.ts")).missingPrivateInterfaces();
  if (missing.length === 0) return undefined;
  return `Node ${process.versions.node} lacks ${missing.join(", ")}, which Weir needs; run Weir with Node 26`;
}
