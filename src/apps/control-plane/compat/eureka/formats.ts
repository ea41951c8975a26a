import type { Entry } from "./entry.ts";
import { xmlOf } from "./xml.ts";

export type Frame = readonly [open: string, close: string];

/** A response encoding (JSON or XML) that can be written in parts. */
export interface Format {
  readonly contentType: string;
  /** The text between two instances, or between two applications. */
  readonly separator: string;
  /** Returns the text that encloses a whole response. */
  document(name: "instance" | "application" | "applications"): Frame;
  instance(entry: Entry): string;
  application(name: string): Frame;
  /** @param header the fields that precede the applications */
  applications(header: Readonly<Record<string, string>>): Frame;
}

export const JSON_FORMAT: Format = {
  contentType: "application/json",
  separator: ",",
  document: (name) => [`{"${name}":`, "}"],
  instance: (entry) => JSON.stringify(entry),
  application: (name) => [`{"name":${JSON.stringify(name)},"instance":[`, "]}"],
  applications: (header) => [`${JSON.stringify(header).slice(0, -1)},"application":[`, "]}"],
};

export const XML_FORMAT: Format = {
  contentType: "application/xml",
  separator: "",
  document: () => ["", ""],
  instance: (entry) => xmlOf("instance", entry),
  application: (name) => [`<application>${xmlOf("name", name)}`, "</application>"],
  applications(header) {
    const fields = Object.entries(header).map(([name, value]) => xmlOf(name, value));
    return [`<applications>${fields.join("")}`, "</applications>"];
  },
};

/** Defaults to XML, as Eureka does, because some XML-only clients do not request it explicitly. */
export function formatFor(accept: string): Format {
  return accept.includes("json") ? JSON_FORMAT : XML_FORMAT;
}
