import type { Entry } from "./entry.ts";
import { xmlOf } from "./xml.ts";

/** The texts before and after a value's content. */
export type Frame = readonly [open: string, close: string];

/** How responses are written, in parts. */
export interface Format {
  readonly contentType: string;
  /** Between two instances, and between two applications. */
  readonly separator: string;
  /** Around a whole response. */
  document(name: "instance" | "application" | "applications"): Frame;
  instance(entry: Entry): string;
  application(name: string): Frame;
  /** @param header small fields that come first */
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

/** Eureka's own default is XML: some clients read nothing else, and do not say so. */
export function formatFor(accept: string): Format {
  return accept.includes("json") ? JSON_FORMAT : XML_FORMAT;
}
