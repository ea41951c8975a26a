import { isInstanceId, isName } from "./names.ts";
import { quoteUntrusted } from "./text.ts";
import { addViolation, type Violations } from "./violations.ts";

/** See `Instance.registration_id` in types.proto: room for a UUID or a ULID with a prefix. */
export const MAX_REGISTRATION_ID_CHARACTERS = 64;

const NAME_RULE = "use 1 to 63 of a-z, 0-9 and -, with a letter or digit at both ends";
const ID_RULE = "use A-Z, a-z, 0-9 and - . _ : @, with a letter or digit at both ends";

export function isRegistrationId(text: string): boolean {
  return text.length <= MAX_REGISTRATION_ID_CHARACTERS && isInstanceId(text);
}

export function checkName(found: Violations, field: string, text: string): Violations {
  return isName(text) ? found : addViolation(found, field, `${problemOf(text)}; ${NAME_RULE}`);
}

export function checkInstanceId(found: Violations, field: string, text: string): Violations {
  if (isInstanceId(text)) return found;
  return addViolation(found, field, `${problemOf(text)}; use 1 to 128 characters, ${ID_RULE}`);
}

/** An empty registration id is valid: the server then chooses the id. */
export function checkRegistrationId(found: Violations, field: string, text: string): Violations {
  if (text === "" || isRegistrationId(text)) return found;
  return addViolation(found, field, `${problemOf(text)}; use 1 to 64 characters, ${ID_RULE}`);
}

function problemOf(text: string): string {
  return text === "" ? "is missing" : `${quoteUntrusted(text)} is not allowed`;
}
