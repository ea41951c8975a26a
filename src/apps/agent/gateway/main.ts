/** The gateway: a proxy that applies the rules of a Route to requests on public ports, and can relay other regions. */

import type { GatewaySettings } from "../../../proxy/gateway.ts";
import { TrustedProxies } from "../../../proxy/request/client-address.ts";
import { createGatewayEdge } from "../../../proxy/request/edge-path.ts";
import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { NO_ROUTE_PHRASE } from "../../../shared/core/problem-phrases.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import { startAdminPort } from "../../../shared/http/admin-listener.ts";
import type { ListenerSpec } from "../../../shared/listener/listener.ts";
import { type CleanupStack, startWithCleanup } from "../../../shared/process/cleanup-stack.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import type { ConfigChange } from "../runtime/change.ts";
import { applyProcessLimits } from "../runtime/io/process-limits.ts";
import type { MeshProxy } from "../runtime/mesh-proxy.ts";
import {
  openProxy,
  openRuntime,
  type RuntimeStartOptions,
  withKnownReplicas,
} from "../runtime/open-runtime.ts";
import { withOwnNames } from "../runtime/own-names.ts";
import { isDefaultSetting, processesSharingLimit } from "../runtime/settings.ts";
import { openGatewayCertificates } from "./certificates/manage-certificates.ts";
import { type GatewayConfig, gatewaySettings } from "./config.ts";
import { PublicListeners, type PublicListenersOptions } from "./io/public-listeners.ts";
import { openRelay } from "./relay/io/open-relay.ts";
import { planGatewayReload } from "./reload-plan.ts";

export interface RunningGateway {
  /** The public ports as bound, in the order `--https`, `--http`, `listeners`. */
  readonly publicUrls: readonly string[];
  /** The bound address of `--relay`. */
  readonly relayAddress: string | undefined;
  readonly adminAddress: string;
  /** Whether the admin port uses TLS. */
  readonly isTls: boolean;
  /** Empty when the gateway is ready. */
  whyNotReady(): string[];
  /** Applies new settings and certificates. @throws MeshError if it cannot; the previous ones then stay in effect */
  reload(wanted: GatewayConfig): Promise<SettingsReloadResult>;
  /** Closes the public ports, and completes requests in flight. */
  stop(): Promise<void>;
}

/** @throws MeshError */
export function runGateway(
  config: GatewayConfig,
  softwareVersion = "unknown",
  options: RuntimeStartOptions = {},
): Promise<RunningGateway> {
  return startWithCleanup(options.signal, (cleanup) =>
    startGateway(config, softwareVersion, options, cleanup),
  );
}

async function startGateway(
  given: GatewayConfig,
  softwareVersion: string,
  { movesDefaultPorts = false, identity }: RuntimeStartOptions,
  cleanup: CleanupStack,
): Promise<RunningGateway> {
  const runtime = await openRuntime(
    given,
    softwareVersion,
    { address: gatewaySettings(given).ports[0]?.listen ?? given.relay ?? "" },
    cleanup,
  );
  const { log, joined, changes, security } = runtime;
  const member = joined?.identity;
  let current = withKnownReplicas(withOwnNames(given, member ?? identity), joined);
  const first = gatewaySettings(current);
  const options = {
    traits: { gatewayRoute: routesOf(first)[0] },
    member,
    identity: member ?? identity,
  };
  const opened = await openProxy(current, runtime, options, cleanup);
  const { proxy, pools, workers } = opened;
  const listeners = createPublicListeners(current, proxy, {
    pools,
    admission: runtime.admission,
    log,
  });
  cleanup.defer(() => listeners.certificates.stop());
  const kept = await cleanup.open(
    () =>
      openGatewayCertificates({
        gateway: first,
        stateDir: current.stateDir,
        softwareVersion,
        isJoined: member !== undefined,
        plane: proxy.plane,
        openApi: opened.openApi,
        served: listeners.certificates,
        onIssued: (issued) => workers?.serve(issued),
        log,
      }),
    (certificates) => certificates.stop(),
  );
  proxy.addStatus({ whyNotReady: () => whyNoRoute(proxy, gatewaySettings(current)) });
  proxy.addStatus({ whyNotReady: kept.whyNotReady, certificates: kept.states });
  const relay = openRelay(() => current, runtime, opened, cleanup);

  const prepare = async (config: GatewayConfig, change: ConfigChange): Promise<void> => {
    const settings = gatewaySettings(config);
    const neededAtStart = settings.acme ? "none" : "some";
    const requests = listeners.prepare(settings, change.isStart ? neededAtStart : "new", change);
    if (relay) requests.push(relay.listener);
    const admin = probesListeners(config, opened.pages);
    const mayMoveAdmin = movesDefaultPorts && isDefaultSetting(config, "admin");
    const subscribe = [...config.subscribe, ...settings.ports.map(({ route }) => route)];
    await opened.prepare(
      { config: { ...config, subscribe } },
      { requests, admin, mayMoveAdmin },
      change,
    );
    change.onCommit(() => {
      current = config;
      if (change.isStart) kept.start();
      else kept.retryNow();
    });
  };

  const start = { takeOver: current.takeOver, signal: cleanup.signal };
  await cleanup.open(
    () => changes.apply((change) => prepare(current, change), start),
    () => changes.close(),
  );
  relay?.start();
  applyProcessLimits(runtime);
  return {
    get publicUrls() {
      const addresses = [...proxy.listeners.addresses.values()];
      return gatewaySettings(current).ports.map(({ scheme }, i) => `${scheme}://${addresses[i]}`);
    },
    relayAddress: relay && proxy.listeners.addresses.get(relay.listener.key),
    get adminAddress() {
      return proxy.adminAddress;
    },
    isTls: security.certificates !== undefined,
    whyNotReady: () => proxy.whyNotReady(),
    reload: (wanted) =>
      changes.apply(async (change) => {
        security.reload();
        const named = withOwnNames(wanted, member ?? identity, current);
        const { settings, ...reloaded } = planGatewayReload(current, named);
        await prepare(settings, change);
        return reloaded;
      }),
    stop: cleanup.close,
  };
}

export function createPublicListeners(
  config: GatewayConfig,
  proxy: MeshProxy,
  deps: Pick<PublicListenersOptions, "pools" | "admission" | "log">,
): PublicListeners {
  const balancers = new TrustedProxies(config.proxyProtocol);
  const isBalancer = (address: string): boolean => address !== "" && balancers.trusts(address);
  const edge = { ...createGatewayEdge(proxy.plane.path), isBalancer };
  const workers = processesSharingLimit(config, "maxConnections");
  const addressOf = (key: string): string | undefined => proxy.listeners.preparedAddress(key);
  return new PublicListeners({ ...deps, edge, clock, workers, addressOf });
}

/** The port for a load balancer's health checks, which must not reveal the other admin pages. */
function probesListeners(
  { probes, adminHosts }: GatewayConfig,
  pages: AdminRoutes,
): ListenerSpec[] {
  const exposed = Object.entries(pages).filter(
    ([path]) => path === "/ready" || path === "/metrics",
  );
  const open: ListenerSpec["open"] = (address, bind) =>
    startAdminPort(address, Object.fromEntries(exposed), { ...bind, adminHosts, flag: "--probes" });
  return probes === undefined ? [] : [{ key: "probes", address: probes, open }];
}

/** Returns readiness errors if all of the gateway's Routes are missing, because every request would then get 404. */
function whyNoRoute({ plane }: MeshProxy, settings: GatewaySettings): string[] {
  const keys = [...new Set(routesOf(settings))];
  const entries = keys.map((key) => plane.table.entry(key));
  if (entries.some((one) => one?.origin === "waiting" || one?.upstream.rules !== undefined))
    return [];
  return keys.map(
    (key) => `${NO_ROUTE_PHRASE} ${key}: check --route, or create it with \`weir apply\``,
  );
}

function routesOf({ ports }: GatewaySettings): ServiceKey[] {
  return ports.map(({ route }) => serviceKey(route.namespace, route.service));
}
