import type { Metadata } from "./instance.ts";
import { quoteUntrusted, utf8Length } from "./text.ts";
import { addViolation, type Violations } from "./violations.ts";

/** Metadata is sent to every agent with every change of the instance, so it must stay small. */
export const MAX_METADATA_PAIRS = 32;
export const MAX_METADATA_BYTES = 4096;
export const MAX_METADATA_VALUE_BYTES = 256;

const KEY = /^[A-Za-z0-9._/-]{1,63}$/;

export function checkMetadata(found: Violations, field: string, metadata: Metadata): Violations {
  if (metadata.size === 0) return found;
  if (metadata.size > MAX_METADATA_PAIRS) {
    const limit = `at most ${MAX_METADATA_PAIRS} pairs are allowed`;
    return addViolation(found, field, `${metadata.size} pairs; ${limit}`);
  }
  let all = found;
  let totalBytes = 0;
  for (const [key, value] of metadata) {
    const valueBytes = utf8Length(value);
    totalBytes += key.length + valueBytes;
    if (!KEY.test(key)) {
      all = addViolation(
        all,
        field,
        `key ${quoteUntrusted(key)}: use 1 to 63 of A-Z, a-z, 0-9 and . _ / -`,
      );
    } else if (valueBytes > MAX_METADATA_VALUE_BYTES) {
      const limit = `at most ${MAX_METADATA_VALUE_BYTES} are allowed`;
      all = addViolation(
        all,
        field,
        `value of ${quoteUntrusted(key)} has ${valueBytes} bytes; ${limit}`,
      );
    } else if (!value.isWellFormed()) {
      all = addViolation(all, field, `value of ${quoteUntrusted(key)} is not well-formed Unicode`);
    }
  }
  if (totalBytes <= MAX_METADATA_BYTES) return all;
  return addViolation(
    all,
    field,
    `${totalBytes} bytes in all; at most ${MAX_METADATA_BYTES} are allowed`,
  );
}
