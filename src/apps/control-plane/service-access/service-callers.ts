import type { ServiceCallers } from "../../../api/callers.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { isAccessUnconfirmed } from "../../../shared/core/agent-labels.ts";
import { speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { ANY_REQUEST } from "../../../telemetry/core/called-methods.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import { transportRulesOf } from "./transport-rules.ts";

/** Limits the listed instances, because a service may have thousands of plaintext instances. */
const MAX_NAMED = 10;

/**
 * Reports a service's callers and plaintext instances, for review before enabling strict mode or access rules.
 * @param listsMethods whether to list each caller's gRPC methods, which would make a page of services too large
 */
export function reportServiceCallers(
  key: ServiceKey,
  discovery: Discovery,
  { store, clock }: MeshTraffic,
  meshMode: string | undefined,
  listsMethods = false,
): ServiceCallers {
  const nowMs = clock.nowMs();
  const view = discovery.find(key);
  const { access, isClosedByDefault, isStrict, isIsolated, isPlaintext } = transportRulesOf(
    view?.resources,
    meshMode,
  );
  const endpoints = view?.endpoints() ?? [];
  const unconfirmed = endpoints.filter(isAccessUnconfirmed);
  const unmarked = endpoints.filter((endpoint) => !speaksMeshTls(endpoint));
  const plaintext = unmarked.filter(isPlaintext);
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
    openPorts: store.callers.openPortsOf(key, nowMs),
    callers: store.callers
      .callersOf(key)
      .map(({ seenAtMs, allowedAtMs, grpcPaths = [], ...counts }) => ({
        ...counts,
        grpcPaths: listsMethods && !grpcPaths.includes(ANY_REQUEST) ? grpcPaths.toSorted() : [],
        sinceSeenMs: nowMs - seenAtMs,
        sinceAllowedMs: allowedAtMs === undefined ? undefined : nowMs - allowedAtMs,
      })),
  };
}
