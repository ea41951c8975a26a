import type { Application } from "./applications.ts";
import { xmlOf } from "./xml.ts";

/** How answers are written. */
export interface Format {
  readonly contentType: string;
  /** A whole answer: one value under its name. */
  document(name: string, value: object): string;
  /** A part of `applications`. */
  application(application: Application): string;
  /** @param header small fields that come first @param parts each from `application` */
  applications(header: Readonly<Record<string, string>>, parts: readonly string[]): string;
}

export const JSON_FORMAT: Format = {
  contentType: "application/json",
  document: (name, value) => JSON.stringify({ [name]: value }),
  application: (application) => JSON.stringify(application),
  applications(header, parts) {
    const fields = JSON.stringify(header).slice(1, -1);
    return `{"applications":{${fields},"application":[${parts.join(",")}]}}`;
  },
};

export const XML_FORMAT: Format = {
  contentType: "application/xml",
  document: xmlOf,
  application: (application) => xmlOf("application", application),
  applications(header, parts) {
    const fields = Object.entries(header).map(([name, value]) => xmlOf(name, value));
    return `<applications>${fields.join("")}${parts.join("")}</applications>`;
  },
};

/** Eureka's own default is XML: some clients read nothing else, and do not say so. */
export function formatFor(accept: string): Format {
  return accept.includes("json") ? JSON_FORMAT : XML_FORMAT;
}
