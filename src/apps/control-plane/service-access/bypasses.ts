import type { Bypass } from "../../../api/callers.ts";
import {
  enforcesAccess,
  enforcesGuards,
  GUARDS_HTTP_ONLY,
  GUARDS_LABEL,
} from "../../../shared/core/agent-labels.ts";
import { directAccessOf } from "../../../shared/core/direct-access.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import type { TransportRules } from "./transport-rules.ts";

type Way = Omit<Bypass, "instanceId">;

export interface ServiceBypasses {
  readonly bypasses: readonly Bypass[];
  /** The number of instances whose ports only a firewall of the user's protects. */
  readonly firewalledCount: number;
}

const NO_AGENT = "it is behind no agent that has joined the mesh";
const OWN_TLS = "its application terminates mutual TLS itself, and so applies no rules";
const NO_GUARDS = "its agent or library does not apply the guards of the Route";
const TCP_PORT =
  "it has a port that is registered as tcp, where the guards of the Route cannot apply";
const UNKNOWN =
  "its agent or library has not confirmed that the application's own ports are closed";

/**
 * Finds the instances at which a caller can get around what their service refuses. An instance counts as closed only if
 * its agent has said so.
 * @param isSecured whether the mesh has identities. Without them, guards are promised only at the callers.
 */
export function findBypasses(
  endpoints: readonly Endpoint[],
  rules: TransportRules,
  isSecured: boolean,
): ServiceBypasses {
  const { access, isIsolated, isStrict } = rules;
  const isGuarded = isSecured && rules.isGuarded;
  const hasRules =
    (access?.allow !== undefined && access.audit !== true) || isIsolated || isGuarded;
  const wayInto = (endpoint: Endpoint): Way | undefined => {
    if (!speaksMeshTls(endpoint))
      return hasRules || rules.isPlaintext(endpoint) ? way(NO_AGENT) : undefined;
    if (!enforcesAccess(endpoint)) return hasRules ? way(OWN_TLS) : undefined;
    return (isGuarded && wayAroundGuards(endpoint)) || directWayInto(endpoint);
  };
  // The callers enforce the rules of an external service.
  const restricted = hasRules || isStrict ? endpoints.filter(({ external }) => !external) : [];
  return {
    bypasses: restricted.flatMap((endpoint) => {
      const found = wayInto(endpoint);
      return found === undefined ? [] : { instanceId: endpoint.id, ...found };
    }),
    firewalledCount: restricted.filter((one) => directAccessOf(one)?.state === "firewalled").length,
  };
}

function wayAroundGuards(endpoint: Endpoint): Way | undefined {
  if (enforcesGuards(endpoint)) return undefined;
  return way(endpoint.metadata.get(GUARDS_LABEL) === GUARDS_HTTP_ONLY ? TCP_PORT : NO_GUARDS);
}

function directWayInto(endpoint: Endpoint): Way | undefined {
  const { state, address } = directAccessOf(endpoint) ?? {};
  if (state === "closed" || state === "firewalled") return undefined;
  if (state === "open" && address !== undefined)
    return way(`other machines can connect to its application at ${address}`);
  // An application that has never listened cannot be reached.
  if (state === "pending" && endpoint.state === "unhealthy") return undefined;
  return { reason: UNKNOWN, isPending: state !== "open" };
}

function way(reason: string): Way {
  return { reason, isPending: false };
}
