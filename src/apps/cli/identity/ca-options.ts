import { type Command, InvalidArgumentError } from "commander";
import { parseDuration } from "../../../shared/core/duration-text.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import type { CaSettings } from "./local-identity.ts";

export interface CaOptions {
  readonly caCert?: string;
  readonly caKey?: string;
  readonly certificateTtl?: number;
}

export function addCaOptions(command: Command): Command {
  return command
    .option(
      "--ca-cert <file>",
      "use your own CA as the root: a PEM file with the CA certificate, followed by its chain",
    )
    .option("--ca-key <file>", "private key for --ca-cert")
    .option(
      "--certificate-ttl <duration>",
      "lifetime of the certificates that the CA issues (24h in a new cluster)",
      parseLifetimeMs,
    );
}

/** Parses a lifetime in whole seconds, and returns milliseconds. @throws InvalidArgumentError */
export function parseLifetimeMs(text: string): number {
  const ms = parseDuration(text);
  if (ms === undefined || ms % 1_000 !== 0 || ms < 1_000 || ms > 1e12)
    throw new InvalidArgumentError("Write whole seconds, like 90s, 1h or 30d.");
  return ms;
}

/** Reads the CA certificate and key that the flags name. @throws UsageError, or MeshError for an unreadable file */
export async function readCaSettings(context: CliContext, options: CaOptions): Promise<CaSettings> {
  const { caCert, caKey, certificateTtl: leafLifeMs } = options;
  if (caCert === undefined && caKey === undefined) return { own: undefined, leafLifeMs };
  if (caCert === undefined || caKey === undefined)
    throw new UsageError("give both --ca-cert FILE and --ca-key FILE");
  const own = { cert: await context.readText(caCert), key: await context.readText(caKey) };
  return { own, leafLifeMs };
}
