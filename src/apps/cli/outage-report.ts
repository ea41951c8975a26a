import type { ConnectionChange } from "../../client/connection-loop.ts";
import type { MeshError } from "../../shared/core/mesh-error.ts";
import { combineReplicaFailures } from "../../shared/core/transient-error.ts";
import type { Terminal } from "./context.ts";
import { printable } from "./table.ts";

/**
 * Returns a connection listener for long-running commands, which prints each kind of failure once per outage.
 * @param fail is called when no replica accepts the first connection: the address is probably wrong
 */
export function createOutageReporter(
  terminal: Terminal,
  fail: (error: MeshError) => void,
): (news: ConnectionChange) => void {
  const failures: MeshError[] = [];
  const printed = new Set<string>();
  let hasConnected = false;
  return ({ error, isRoundOver }) => {
    if (error === undefined) {
      hasConnected = true;
      printed.clear();
    } else if (!hasConnected) {
      failures.push(error);
      if (isRoundOver) fail(combineReplicaFailures(failures));
    } else if (!printed.has(error.code)) {
      printed.add(error.code);
      terminal.say(`${printable(error.message)}; connecting again`);
    }
  };
}
