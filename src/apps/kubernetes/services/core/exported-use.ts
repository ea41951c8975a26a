import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { CachedSlice, EndpointCondition } from "./objects.ts";

/** The EndpointSlices of one exported Service. */
export interface ServiceSlices {
  /** The slices that a controller has written. */
  readonly written: readonly CachedSlice[];
  /** The slices that the service's current instances call for. */
  readonly expected: readonly CachedSlice[];
  /** The slices that others manage, such as those of the Service's pods. */
  readonly foreign: readonly CachedSlice[];
}

/** An endpoint at one port of a Service. */
interface Target {
  readonly address: string;
  /** The address family and the Service's port. kube-proxy chooses among the targets of one pool. */
  readonly pool: string;
  readonly key: string;
}

/**
 * Explains why kube-proxy may still open connections to a draining or removed instance; `undefined` if it does not.
 * @param isReplaced whether Weir has a usable instance. Otherwise the control plane blocks the drain by itself, and a
 * stopping agent need not wait.
 */
export function whyInUse(
  { address, isInMaintenance }: Endpoint,
  { written, expected, foreign }: ServiceSlices,
  isReplaced: boolean,
): string | undefined {
  // A host name may have resolved to any address in the slices.
  const isOwn = (one: Target) => address.kind !== "ip" || one.address === address.value;
  const isStill = (condition: EndpointCondition): boolean => {
    // An expected target at the instance's address belongs to another instance, such as its successor.
    const staying = new Set(targetsOf(expected, condition).map(({ key }) => key));
    return targetsOf(written, condition).some((one) => isOwn(one) && !staying.has(one.key));
  };
  if (isStill("ready"))
    return "an EndpointSlice still lists the instance as ready; see the controller's log";
  if (isInMaintenance && isStill("terminating"))
    return "an EndpointSlice still lists the instance as a last resort; see the controller's log";
  const served = new Set(targetsOf([...written, ...foreign], "ready").map(({ pool }) => pool));
  const isLastResort = targetsOf(written, "terminating").some(
    (one) => isOwn(one) && !served.has(one.pool),
  );
  return isReplaced && isLastResort
    ? "the Service has no other ready endpoint, so kube-proxy still uses the instance"
    : undefined;
}

function targetsOf(slices: readonly CachedSlice[], wanted: EndpointCondition): Target[] {
  return slices.flatMap(({ addressType, ports, endpoints }) =>
    [...endpoints.values()]
      .filter(({ condition }) => condition === wanted)
      .flatMap(({ address }) =>
        ports.map(({ name = "", port }) => ({
          address,
          pool: `${addressType} ${name}`,
          key: `${address} ${port}`,
        })),
      ),
  );
}
