import { DEFAULT_NAMESPACE, isName } from "../../../../shared/core/names.ts";
import type { Project, Service } from "./project.ts";

/** Leaves room for a suffix in a DNS label. */
const MAX_STEM_CHARACTERS = 56;

/** A name that has to change gets a checksum, so that the projects `my_app` and `my-app` stay apart. */
export function namespaceOfProject({ name }: Project): string {
  return isName(name) && name !== DEFAULT_NAMESPACE ? name : withChecksum(name);
}

export function meshNameOf(service: Service, { services }: Project): string {
  if (isName(service.name)) return service.name;
  const stem = stemOf(service.name);
  const isTaken = services.some(
    (other) => other !== service && other.hostNames.some((name) => stemOf(name) === stem),
  );
  return isTaken ? withChecksum(service.name) : stem;
}

function stemOf(name: string): string {
  const hyphenated = name.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  return hyphenated.slice(0, MAX_STEM_CHARACTERS).replace(/^-|-$/g, "") || "app";
}

function withChecksum(name: string): string {
  const sum = [...name].reduce((value, one) => (value * 257 + one.charCodeAt(0)) % 16_777_213, 0);
  return `${stemOf(name)}-${sum.toString(16)}`;
}
