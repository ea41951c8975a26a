import type { EurekaInstance } from "./entry.ts";
import { encodeXml } from "./xml.ts";

export type EnclosingText = readonly [open: string, close: string];

/** A response encoding (JSON or XML) that can be written in parts. */
export interface EurekaFormat {
  readonly contentType: string;
  /** The text between two instances, or between two applications. */
  readonly separator: string;
  /** Returns the text that encloses a whole response. */
  document(name: "instance" | "application" | "applications"): EnclosingText;
  instance(entry: EurekaInstance): string;
  application(name: string): EnclosingText;
  /** @param header the fields that precede the applications */
  applications(header: Readonly<Record<string, string>>): EnclosingText;
}

export const JSON_FORMAT: EurekaFormat = {
  contentType: "application/json",
  separator: ",",
  document: (name) => [`{"${name}":`, "}"],
  instance: (entry) => JSON.stringify(entry),
  application: (name) => [`{"name":${JSON.stringify(name)},"instance":[`, "]}"],
  applications: (header) => [`${JSON.stringify(header).slice(0, -1)},"application":[`, "]}"],
};

export const XML_FORMAT: EurekaFormat = {
  contentType: "application/xml",
  separator: "",
  document: () => ["", ""],
  instance: (entry) => encodeXml("instance", entry),
  application: (name) => [`<application>${encodeXml("name", name)}`, "</application>"],
  applications(header) {
    const fields = Object.entries(header).map(([name, value]) => encodeXml(name, value));
    return [`<applications>${fields.join("")}`, "</applications>"];
  },
};

/** Defaults to XML, as Eureka does, because some XML-only clients do not request it explicitly. */
export function formatFor(accept: string): EurekaFormat {
  return accept.includes("json") ? JSON_FORMAT : XML_FORMAT;
}
