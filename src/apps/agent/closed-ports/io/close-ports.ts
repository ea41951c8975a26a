import { resolve } from "node:path";
import { z } from "zod";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import { readChecksummed } from "../../../../shared/files/checksummed.ts";
import { CLOSED_PORTS_FILE } from "../../../../shared/files/formats.ts";
import { runNetworkProgram } from "../../runtime/io/network-program.ts";
import { machinePortRules, machinePortsTable } from "../core/port-rules.ts";

export const closedPortsSchema = z.array(z.int().min(1).max(65_535)).readonly();

/**
 * Installs the rules for the ports in an unprivileged agent's file. Errors do not quote the file, because the agent's
 * user could link it to a secret.
 * @returns the closed ports; none if the file is missing
 * @throws MeshError
 */
export async function closePortsOfFile(given: string): Promise<readonly number[]> {
  const path = resolve(given);
  const read = readChecksummed(path, CLOSED_PORTS_FILE);
  const listed = read.kind === "ok" ? parseJsonOrUndefined(read.body.toString()) : undefined;
  const ports = read.kind === "missing" ? [] : closedPortsSchema.safeParse(listed).data;
  if (ports === undefined)
    throw new MeshError(
      "INVALID_ARGUMENT",
      `${path} is not the --closed-ports-file of an agent, so no rule was changed`,
    );
  await installPortRules(path, ports);
  return ports;
}

/** @throws MeshError */
export async function installPortRules(path: string, ports: readonly number[]): Promise<void> {
  const { script } = machinePortRules(machinePortsTable(path), ports);
  await runNetworkProgram(
    "nft",
    ["--file", "-"],
    script,
    (why) => `the rules cannot be set (${why})`,
  );
}
