import type { Address } from "./instance.ts";
import { quoteUntrusted, utf8Length } from "./text.ts";
import { addViolation, type Violations } from "./violations.ts";

export const NO_ADDRESS: Address = Object.freeze({ kind: "ip", value: "" });

/** The size of `sockaddr_un.sun_path` on Linux, minus the terminating null byte. */
const MAX_UNIX_PATH_BYTES = 107;
/** The length limit of a DNS name. Source: RFC 1035, 2.3.4. */
const MAX_HOSTNAME_CHARACTERS = 253;

/** A host name label as in RFC 1123, 2.1, plus underscores, which occur in real DNS zones. */
const HOSTNAME_LABEL = "[A-Za-z0-9_](?:[-A-Za-z0-9_]{0,61}[A-Za-z0-9_])?";
const HOSTNAME = new RegExp(`^${HOSTNAME_LABEL}(?:\\.${HOSTNAME_LABEL})*\\.?$`);
/** Resolvers read a last label of digits as part of an IPv4 address. Source: WHATWG URL, "ends in a number". */
const ENDS_IN_NUMBER = /(?:^|\.)\d+\.?$/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point.
const CONTROL_CHARACTER = /[\u0000-\u001f\u007f]/;
const WILDCARD = /^(?:0\.0\.0\.0|[0:]*:[0:]*)$/;

/**
 * Adds a violation unless the address can be dialled.
 * @param field the path of the address within its request
 * @param isIp tests whether a text is a literal IPv4 or IPv6 address
 */
export function checkAddress(
  found: Violations,
  field: string,
  address: Address,
  isIp: (text: string) => boolean,
): Violations {
  const { kind, value } = address;
  if (value === "") return addViolation(found, field, "set one of ip, hostname and unix_path");
  switch (kind) {
    case "ip":
      return checkIp(found, field, value, isIp);
    case "hostname":
      return checkHostname(found, field, value);
    case "unix":
      return checkUnixPath(found, field, value);
  }
}

function checkIp(
  found: Violations,
  field: string,
  value: string,
  isIp: (text: string) => boolean,
): Violations {
  if (!isIp(value) || value.includes("%")) {
    const fix = "use an IPv4 or IPv6 address without brackets, port or zone, or set hostname";
    return addViolation(
      found,
      `${field}.ip`,
      `${quoteUntrusted(value)} is not an IP address; ${fix}`,
    );
  }
  if (!WILDCARD.test(value)) return found;
  const fix = "name the address that agents can reach";
  return addViolation(
    found,
    `${field}.ip`,
    `${value} is where to listen, not where to dial; ${fix}`,
  );
}

function checkHostname(found: Violations, field: string, value: string): Violations {
  const isHostname = value.length <= MAX_HOSTNAME_CHARACTERS && HOSTNAME.test(value);
  if (isHostname && !ENDS_IN_NUMBER.test(value)) return found;
  const fix = "use a DNS name without scheme or port; an IP address belongs in ip";
  return addViolation(
    found,
    `${field}.hostname`,
    `${quoteUntrusted(value)} is not a host name; ${fix}`,
  );
}

function checkUnixPath(found: Violations, field: string, value: string): Violations {
  const isShort = value.length <= MAX_UNIX_PATH_BYTES && utf8Length(value) <= MAX_UNIX_PATH_BYTES;
  if (isShort && value.startsWith("/") && !CONTROL_CHARACTER.test(value)) return found;
  const fix = `use an absolute path of at most ${MAX_UNIX_PATH_BYTES} bytes without control characters`;
  return addViolation(
    found,
    `${field}.unix_path`,
    `${quoteUntrusted(value)} is not a socket path; ${fix}`,
  );
}
