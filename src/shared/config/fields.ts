import { z } from "zod";
import { formatExactDuration, parseDuration } from "../core/duration-text.ts";
import { parseHostPort } from "../core/host-port.ts";

const DAY_MS = 86_400_000;

const EXAMPLE_DURATIONS_MS = [250, 5_000, 300_000, 3_600_000];

/** A schema that parses a duration such as `5s` to milliseconds, and checks its bounds. */
export function boundedDuration(bounds: { readonly minMs: number; readonly maxMs: number }) {
  const valid = EXAMPLE_DURATIONS_MS.filter((ms) => ms >= bounds.minMs && ms <= bounds.maxMs);
  const examples = (valid.length > 0 ? valid : [bounds.minMs])
    .map((ms) => formatExactDuration(ms))
    .join(", ")
    .replace(/, (\w+)$/, " or $1");
  const error = `must be a duration, such as ${examples}`;
  return z.union([z.string(), z.number()], { error }).transform((text, context) => {
    const ms = parseDuration(String(text).trim()) ?? Number.NaN;
    if (ms >= bounds.minMs && ms <= bounds.maxMs) return ms;
    const range = `${formatExactDuration(bounds.minMs)}..${boundText(bounds.maxMs)}`;
    context.addIssue(`${text} is not a duration of ${range}; write ${examples}`);
    return z.NEVER;
  });
}

/** Formats large bounds in days, because a value such as the timer limit 2147483647ms is hard to read. */
function boundText(ms: number): string {
  return ms < DAY_MS ? formatExactDuration(ms) : `${Math.floor(ms / DAY_MS)}d`;
}

/** A schema for `host:port`, such as `127.0.0.1:7400` or `[::1]:7400`. */
export const addressField = addressWithExample("127.0.0.1:7400");

export function addressWithExample(example: string): z.ZodString {
  return z.string().refine((text) => parseHostPort(text) !== undefined, {
    error: ({ input }) => `${input} is not an address; write HOST:PORT, for example ${example}`,
  });
}

export const addressesField = z.preprocess(splitCommas, z.array(addressField).min(1));

export const wordsField = z.preprocess(splitCommas, z.array(z.string()));

/** A switch: `--flag`, `WEIR_FLAG=true`, `flag: true`. */
export const flagField = z.preprocess(switched, z.boolean());

function splitCommas(value: unknown): unknown {
  if (typeof value !== "string") return value;
  return value
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

function switched(value: unknown): unknown {
  if (value === "true" || value === "1") return true;
  return value === "false" || value === "0" ? false : value;
}
