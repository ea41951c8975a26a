import type { HeaderChanges } from "../../routing/core/message-changes.ts";
import { PUBLIC_REQUEST_HEADER } from "../core/public-request.ts";
import { HeadFieldReader, trimSpacesAndTabs } from "./head-fields.ts";

/** Source: RFC 9110, 7.6.1. */
export interface ConnectionOptions {
  readonly isClose: boolean;
  readonly isKeepAlive: boolean;
  readonly isUpgrade: boolean;
  /** Names of fields that must not be forwarded, in lower case. */
  readonly fields: ReadonlySet<string>;
}

const NO_FIELDS: ReadonlySet<string> = new Set();

const NOTHING: ConnectionOptions = {
  isClose: false,
  isKeepAlive: false,
  isUpgrade: false,
  fields: NO_FIELDS,
};
const CLOSE: ConnectionOptions = { ...NOTHING, isClose: true };
const KEEP_ALIVE: ConnectionOptions = { ...NOTHING, isKeepAlive: true };

/** @param value all Connection headers, joined by commas; `""` without one. */
export function parseConnectionHeader(value: string): ConnectionOptions {
  if (value === "") return NOTHING;
  if (value === "keep-alive") return KEEP_ALIVE;
  const list = value.toLowerCase();
  if (list === "keep-alive") return KEEP_ALIVE;
  if (list === "close") return CLOSE;
  const fields = new Set(list.split(",").map(trimSpacesAndTabs));
  const isClose = fields.delete("close");
  const isKeepAlive = fields.delete("keep-alive");
  const isUpgrade = fields.delete("upgrade");
  return { isClose, isKeepAlive, isUpgrade, fields };
}

/** Fields that a Connection header may not remove: they define the message, or mark it as from a gateway. */
const KEPT: ReadonlySet<string> = new Set([
  "host",
  "content-length",
  "transfer-encoding",
  PUBLIC_REQUEST_HEADER,
]);

const reader = new HeadFieldReader();

/** Removes the fields in `names`, except the protected fields in `KEPT`. @param lines complete header lines */
export function withoutHeaderFields(lines: string, names: ReadonlySet<string>): string {
  if (names.size === 0) return lines;
  let kept = "";
  reader.begin(lines, 0, lines.length);
  while (reader.next()) {
    const name = reader.name.toLowerCase();
    if (!names.has(name) || KEPT.has(name)) kept += lines.slice(reader.lineStart, reader.lineEnd);
  }
  return kept;
}

/** @param lines complete header lines */
export function applyHeaderLineChanges(
  lines: string,
  { removed, lines: added }: HeaderChanges,
): string {
  let kept = "";
  let runStart = 0;
  for (let at = 0; removed.size > 0 && at < lines.length;) {
    const end = lines.indexOf("\n", at) + 1 || lines.length;
    const colon = lines.indexOf(":", at);
    for (const name of removed) {
      if (name.length !== colon - at || lines.slice(at, colon).toLowerCase() !== name) continue;
      kept += lines.slice(runStart, at);
      runStart = end;
    }
    at = end;
  }
  return kept + lines.slice(runStart) + added;
}

/**
 * @param text a head that has been validated.
 * @param wanted in lower case
 * @returns the value of a field, joined by commas when it is repeated; `""` without one.
 */
export function findHeaderValue(text: string, wanted: string): string {
  let value = "";
  // Compare the name's length first, to avoid slicing lines with long tokens and cookies.
  for (let at = text.indexOf("\n") + 1; at > 0; at = text.indexOf("\n", at) + 1) {
    const colon = text.indexOf(":", at);
    if (colon - at !== wanted.length || text.slice(at, colon).toLowerCase() !== wanted) continue;
    value = appendToCommaList(
      value,
      trimSpacesAndTabs(text.slice(colon + 1, text.indexOf("\r", colon))),
    );
  }
  return value;
}

export function appendToCommaList(list: string, value: string): string {
  if (list === "") return value;
  return value === "" ? list : `${list}, ${value}`;
}
