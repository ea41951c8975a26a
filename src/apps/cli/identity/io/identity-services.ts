import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { ControlPlaneAccessSettings } from "../../../../client/control-plane-access.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import { servicesOfIds } from "../../../../shared/core/own-namespace.ts";
import { savedIdentityOf } from "./joined-servers.ts";

/** Returns the services of a command's identity or client certificate. The connection reports unusable files. */
export function identityServices(settings: ControlPlaneAccessSettings): ServiceKey[] {
  try {
    const certificates =
      savedIdentityOf(settings)?.certificates ??
      (settings.cert === undefined ? [] : [readFileSync(settings.cert, "utf8")]);
    const names = certificates.flatMap((pem) => {
      const { subjectAltName = "" } = new X509Certificate(pem);
      return subjectAltName.split(", ").map((name) => name.replace(/^URI:/, ""));
    });
    return servicesOfIds(names);
  } catch {
    return [];
  }
}
