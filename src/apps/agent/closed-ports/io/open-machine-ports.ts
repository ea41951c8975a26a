import { basename, dirname, resolve } from "node:path";
import type { PortBlocker } from "../../../../proxy/direct-access.ts";
import type { InboundInstance } from "../../../../proxy/inbound-address.ts";
import { CLOSED_PORTS_FILE } from "../../../../shared/files/formats.ts";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import { systemNetwork } from "../../../../shared/network/local-network.ts";
import type { CleanupStack } from "../../../../shared/process/cleanup-stack.ts";
import { repeatTogether } from "../../../../shared/timing/repeat.ts";
import { systemClock as clock } from "../../../../shared/timing/system-clock.ts";
import { openJsonFile } from "../../runtime/io/json-file.ts";
import type { ProcessRuntime } from "../../runtime/open-runtime.ts";
import { machinePortsTable } from "../core/port-rules.ts";
import { MachinePorts } from "../machine-ports.ts";
import { closedPortsSchema, installPortRules } from "./close-ports.ts";
import { isProven } from "./rule-proof.ts";

/** A removed instance's port must open even if no proxy is left to ask for a review. */
const REVIEW_MS = 1_000;

/** The time in which a privileged unit starts and installs the rules. */
const DELEGATED_PATIENCE_MS = 5_000;

const ADVICE = {
  own: "--direct-access blocked needs Linux 5.11, the package nftables and NET_ADMIN",
  delegated: "Install the package nftables, and see: journalctl -u 'weir-ports@*'",
};

/**
 * @param closedPortsFile if set, another process installs the rules for the ports in this file
 * @param configured returns the instances in the current settings that have an identity
 * @throws MeshError if the file is unreadable or comes from a later release
 */
export function openMachinePorts(
  closedPortsFile: string | undefined,
  configured: () => readonly InboundInstance[],
  { cache, log }: Pick<ProcessRuntime, "cache" | "log">,
  cleanup: CleanupStack,
): PortBlocker {
  const path = resolve(closedPortsFile ?? resolve(cache.path, "closed-ports"));
  const folder = { ...cache, path: dirname(path) };
  const file = openJsonFile(folder, basename(path), CLOSED_PORTS_FILE, closedPortsSchema, log);
  const table = machinePortsTable(path);
  const blocker = new MachinePorts({
    clock,
    log,
    isProven,
    network: systemNetwork,
    table,
    saved: file.saved ?? [],
    configured,
    ...(closedPortsFile === undefined
      ? { advice: ADVICE.own }
      : { advice: ADVICE.delegated, patienceMs: DELEGATED_PATIENCE_MS }),
    async install(ports) {
      makeFolder(folder.path);
      await file.save(ports);
      if (closedPortsFile === undefined && cache.mayWrite()) await installPortRules(path, ports);
    },
  });
  cleanup.defer(repeatTogether(clock, REVIEW_MS, () => void blocker.review()));
  cleanup.defer(() => {
    const { ports } = blocker;
    const message = `the application's ports stay closed to other machines, so that a restart opens nothing. To open them, run: nft delete table inet ${table}`;
    if (ports.length > 0) log.info({ ports }, message);
  });
  return blocker;
}
