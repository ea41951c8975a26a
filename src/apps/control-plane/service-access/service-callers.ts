import type { ServiceCallers } from "../../../api/callers.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { isAccessUnconfirmed } from "../../../shared/core/agent-labels.ts";
import { directAccessOf } from "../../../shared/core/direct-access.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { ANY_REQUEST } from "../../../telemetry/core/called-methods.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import { findBypasses } from "./bypasses.ts";
import { transportRulesOf } from "./transport-rules.ts";

/** Limits the listed instances, because a service may have thousands of plaintext instances. */
const MAX_NAMED = 10;

/** The same limit in the report about a single service. */
const MAX_NAMED_ALONE = 1_000;

/**
 * Reports a service's callers and plaintext instances, for review before enabling strict mode or access rules.
 * @param isAlone whether to list each caller's gRPC methods and more instances, which would make a page of services too large
 */
export function reportServiceCallers(
  key: ServiceKey,
  discovery: Discovery,
  { store, clock }: MeshTraffic,
  meshMode: string | undefined,
  isAlone = false,
): ServiceCallers {
  const nowMs = clock.nowMs();
  const view = discovery.find(key);
  const rules = transportRulesOf(view?.resources, meshMode);
  const { access, isClosedByDefault, isStrict, isIsolated, isPlaintext } = rules;
  const endpoints = view?.endpoints() ?? [];
  const unconfirmed = endpoints.filter(isAccessUnconfirmed);
  const unmarked = endpoints.filter((endpoint) => !speaksMeshTls(endpoint));
  const plaintext = unmarked.filter(isPlaintext);
  const { bypasses, firewalledCount } = findBypasses(endpoints, rules, meshMode !== undefined);
  return {
    ...splitServiceKey(key),
    mode: access?.mode ?? "",
    isStrict,
    isIsolated,
    isClosedByDefault,
    hasRules: access?.allow !== undefined,
    isAudit: access?.audit === true,
    unguardedCount: unmarked.length,
    unguardedInstances: unmarked.slice(0, MAX_NAMED).map(({ id }) => id),
    unconfirmedCount: unconfirmed.length,
    unconfirmedInstances: unconfirmed.slice(0, MAX_NAMED).map(({ id }) => id),
    plaintextCount: plaintext.length,
    plaintextInstances: plaintext.slice(0, MAX_NAMED).map(({ id }) => id),
    openPorts: endpoints.flatMap(openPortOf).slice(0, MAX_NAMED_ALONE),
    bypasses: bypasses.slice(0, isAlone ? MAX_NAMED_ALONE : MAX_NAMED),
    bypassCount: bypasses.length,
    firewalledCount,
    callers: store.callers
      .callersOf(key)
      .map(({ seenAtMs, allowedAtMs, grpcPaths = [], ...counts }) => ({
        ...counts,
        grpcPaths: isAlone && !grpcPaths.includes(ANY_REQUEST) ? grpcPaths.toSorted() : [],
        sinceSeenMs: nowMs - seenAtMs,
        sinceAllowedMs: allowedAtMs === undefined ? undefined : nowMs - allowedAtMs,
      })),
  };
}

function openPortOf(endpoint: Endpoint): string[] {
  const address = directAccessOf(endpoint)?.address;
  return address === undefined ? [] : [`${endpoint.id} at ${address}`];
}
