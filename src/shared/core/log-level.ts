import { MeshError } from "./mesh-error.ts";
import { quoteUntrusted } from "./text.ts";

const LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "silent"];

/** @throws MeshError INVALID_ARGUMENT */
export function logLevelOf(env: Readonly<Record<string, string | undefined>>): string {
  const level = (env["WEIR_LOG_LEVEL"] || "info").toLowerCase();
  if (LEVELS.includes(level)) return level;
  throw new MeshError(
    "INVALID_ARGUMENT",
    `WEIR_LOG_LEVEL is ${quoteUntrusted(level)}; use one of ${LEVELS.join(", ")}`,
  );
}
