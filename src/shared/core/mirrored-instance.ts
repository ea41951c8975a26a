import type { Instance, Port } from "./instance.ts";

/** The metadata key that marks an instance imported from an external registry. Its value names the source. */
export const MIRRORED_FROM_KEY = "mirrored-from";

/** The name of an HTTP port that accepts only TLS. Weir uses the same name for Eureka clients. */
export const SECURE_PORT = "https";

export function isTlsPort({ name }: Port): boolean {
  return name === SECURE_PORT || name === "grpcs";
}

/** Whether an external registry declares that the port accepts only TLS. Other instances name their ports freely. */
export function isImportedTlsPort({ metadata }: Pick<Instance, "metadata">, port: Port): boolean {
  return isTlsPort(port) && metadata.has(MIRRORED_FROM_KEY);
}
