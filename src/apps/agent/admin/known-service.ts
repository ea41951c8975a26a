import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";

/**
 * @param name `NAMESPACE/NAME`
 * @throws MeshError INVALID_ARGUMENT without a name, SERVICE_NOT_FOUND if this agent does not know the service.
 */
export function requireKnownService(
  services: Iterable<ServiceEntry>,
  name: string | undefined,
): ServiceEntry {
  if (!name?.includes("/")) {
    throw invalidArgument([{ field: "service", description: "write NAMESPACE/NAME" }]);
  }
  const entry = [...services].find(({ key }) => key === name);
  if (entry === undefined) {
    throw unknown(
      name,
      "it learns of a service with the first request to it, or by `subscribe` in its settings",
    );
  }
  if (entry.origin === "waiting") throw unknown(name, "no control plane has told it yet");
  if (!entry.exists) throw unknown(name, "no instance of it is registered");
  return entry;
}

function unknown(name: string, why: string): MeshError {
  const message = `this agent knows no service ${name}: ${why}; \`weir services\` lists those that there are`;
  return new MeshError("SERVICE_NOT_FOUND", message);
}
