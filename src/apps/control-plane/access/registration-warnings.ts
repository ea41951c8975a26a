import type { InstanceRecord } from "../../../registry/core/record.ts";
import { withoutPort } from "../../../shared/core/host-port.ts";
import { isThisMachine } from "../../../shared/core/loopback.ts";
import { machineOf, UNIDENTIFIED_MACHINE } from "../../../shared/core/machine-tag.ts";
import type { RegistrationWarning } from "../../../shared/core/registration-warning.ts";
import type { DeliveredResource } from "../../../shared/core/resource.ts";
import { transportRulesOf } from "../service-access/transport-rules.ts";

interface Circumstances {
  /** The address from which the client registered, as `host:port`. */
  readonly peer: string;
  readonly resources: readonly DeliveredResource[] | undefined;
  readonly meshMode: string | undefined;
}

/** Finds the reasons why callers will not reach an instance. */
export function registrationWarnings(
  { endpoint, service }: InstanceRecord,
  { peer, resources, meshMode }: Circumstances,
): RegistrationWarning[] {
  const warnings: RegistrationWarning[] = [];
  const rules = meshMode === undefined ? undefined : transportRulesOf(resources, meshMode);
  if (rules?.isStrict && rules.isPlaintext(endpoint)) {
    warnings.push({
      check: "plaintext-in-strict",
      message: `callers cannot reach this instance, because ${service.key} requires mutual TLS; register the instance through an agent (WEIR_JOIN=TOKEN weir agent), or set mode: permissive in the Access resource ${service.key}`,
    });
  }
  // A machine tag in the registration id means that the loopback address is intended for local callers only.
  const machine = machineOf(endpoint.registrationId);
  const isLoopback =
    isThisMachine(endpoint.address.value) && (machine === "" || machine === UNIDENTIFIED_MACHINE);
  const callers = machine === "" ? "callers on other machines" : "callers";
  if (isLoopback && peer.includes(":") && !isThisMachine(withoutPort(peer))) {
    warnings.push({
      check: "loopback-address",
      message: `${callers} cannot reach this instance at ${endpoint.address.value}; register an address that they can reach, such as ${withoutPort(peer)}`,
    });
  }
  return warnings;
}
