/** Keeps a Compose project's TCP calls on its host, because a project of the same name on another host has other data. */
import { isInSubset, type LabelSubset } from "../../../../routing/core/label-subset.ts";
import type { Metadata, Port } from "../../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { Container } from "./container.ts";
import { type KnownContainer, PROJECT_LABEL } from "./projects.ts";

/** The instance label that tells the hosts of Compose containers apart. */
export const HOST_LABEL = "weir-docker-host";

/** The label's value for a container that all hosts share. */
const ANY_HOST = "shared";

export function hostLabelOf(
  { project, bridgeId }: Container,
  isShared: boolean,
): string | undefined {
  if (project === undefined) return undefined;
  return isShared ? ANY_HOST : bridgeId;
}

/** Selects the Compose containers of other hosts, including those whose agents set no host label. */
export function otherHostsOf({ bridgeId }: Container): LabelSubset {
  return {
    labels: {},
    without: [{ [PROJECT_LABEL]: "" }, { [HOST_LABEL]: bridgeId }, { [HOST_LABEL]: ANY_HOST }],
  };
}

/**
 * Whether a call must not reach the containers of other hosts, because the caller's project serves it as TCP.
 * @param port the called port. Default: the service's first.
 * @returns `undefined` if the project has no container that serves the service
 */
export function staysOnHost(
  { container: { project } }: KnownContainer,
  service: ServiceKey,
  port: number | undefined,
  all: readonly KnownContainer[],
): boolean | undefined {
  const members = all.filter((one) => one.membership?.service === service && isServer(one));
  const own = members.filter(({ container }) => container.project === project);
  if (project === undefined || own.length === 0) return undefined;
  if (members.some(({ membership }) => membership?.isShared)) return false;
  const isHttp = ({ membership }: KnownContainer): boolean => {
    const ports: readonly Port[] = membership?.local?.instance.ports ?? [];
    const called = ports.find((one) => one.port === port) ?? ports[0];
    return called !== undefined && called.protocol !== "tcp";
  };
  return !own.some(isHttp);
}

/** Whether an instance is of no use to the project of `member`, which serves the same service on this host. */
export function isBeyondReach(
  metadata: Metadata,
  member: KnownContainer,
  all: readonly KnownContainer[],
): boolean {
  const { container, membership } = member;
  return (
    membership !== undefined &&
    staysOnHost(member, membership.service, undefined, all) === true &&
    isInSubset(metadata, otherHostsOf(container))
  );
}

/** Includes a server whose ports have not been found yet. */
function isServer({ container, membership }: KnownContainer): boolean {
  if (membership?.local !== undefined) return true;
  return membership?.findsPorts === true && !membership.mayOnlyCall && !container.isOneOff;
}
