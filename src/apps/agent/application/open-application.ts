/** The proxy for local applications, which the standalone agent, the sidecar and each entry of `programs` run. */

import type { PortBlocker } from "../../../proxy/direct-access.ts";
import type { EndpointPools } from "../../../proxy/relay/endpoint-pools.ts";
import { ANY_HOST } from "../../../routing/core/match.ts";
import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import { hasPortChanged, withoutPort } from "../../../shared/core/host-port.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { systemClock } from "../../../shared/timing/system-clock.ts";
import type { ConfigChange } from "../runtime/change.ts";
import { hasHostsFile } from "../runtime/io/state-directory.ts";
import type { MeshProxy } from "../runtime/mesh-proxy.ts";
import { openProxy, type ProcessRuntime, type ProxyOptions } from "../runtime/open-runtime.ts";
import type { Upstreams } from "../upstreams/upstreams.ts";
import type { ApplicationConfig } from "./config.ts";
import {
  outboundListeners,
  REQUEST_LISTENER_KEY,
  tcpListenerKeys,
} from "./io/outbound-listeners.ts";
import { planApplicationReload } from "./reload-plan.ts";
import { ServicePortManager } from "./service-ports.ts";

export interface PortChoice {
  readonly listen: string;
  readonly mayMoveListen: boolean;
  readonly mayMoveAdmin: boolean;
}

export interface ApplicationOptions extends ProxyOptions {
  /** Whether the agent starts the application itself, and can therefore give it a hosts file. */
  readonly hasCommand?: boolean;
  /** Settings that are normally reloadable, but need a restart in this agent role. */
  readonly fixed?: readonly string[];
  /** Selects the listen address and which ports may move. Default: exactly the configured ports. */
  readonly choosePorts?: (config: ApplicationConfig) => PortChoice;
}

/** A proxy for local applications. It has no configuration until `start` is called. */
export interface ApplicationProxy {
  readonly proxy: MeshProxy;
  readonly pools: EndpointPools;
  /** The configuration in effect. */
  readonly config: ApplicationConfig;
  /** The bound `host:port` of the `listen` port; `""` if there is none. */
  readonly listenAddress: string;
  /** The bound addresses of the TCP ports, in the order of the `tcp` setting. */
  readonly tcpAddresses: readonly string[];
  /** The configured addresses that were in use, and were replaced with free ports. */
  readonly movedPorts: { readonly listen: string | undefined; readonly admin: string | undefined };
  /** `undefined` if the proxy has never had upstreams or capture rules. */
  readonly upstreams: Upstreams | undefined;
  /** Adds the steps that apply the initial configuration to `change`. */
  start(change: ConfigChange): Promise<void>;
  /** Adds steps to `change` that apply the new settings, except those that need a restart. */
  reload(wanted: ApplicationConfig, change: ConfigChange): Promise<SettingsReloadResult>;
}

/** @throws MeshError */
export async function openApplication(
  first: ApplicationConfig,
  runtime: ProcessRuntime,
  options: ApplicationOptions,
  cleanup: CleanupStack,
): Promise<ApplicationProxy> {
  const { log, security, admission, cache } = runtime;
  const { hasCommand = false, choosePorts = configuredPorts, traits } = options;
  checkOutsideRefusal(first, options);
  let current = first;
  let upstreams: Upstreams | undefined;
  // Registered first, so it runs after the proxy has closed: open connections still need the capture rules.
  cleanup.defer(() => upstreams?.stop());
  const portBlocker =
    first.capture && !traits.isInPod ? blockerOfCapture(() => upstreams) : options.portBlocker;
  const {
    proxy,
    pools,
    prepare: prepareProxy,
  } = await openProxy(first, runtime, { ...options, portBlocker }, cleanup);
  const servicePorts = new ServicePortManager(
    proxy.plane.table,
    systemClock,
    log,
    first.keepTcpPortsOpen,
  );
  proxy.addStatus(servicePorts);

  const prepare = async (config: ApplicationConfig, change: ConfigChange): Promise<void> => {
    // A previous run may have left names in the hosts file that the settings no longer list.
    const needsUpstreams =
      config.upstream.length > 0 || config.capture || (!hasCommand && hasHostsFile(cache));
    if (upstreams === undefined && needsUpstreams) {
      const { Upstreams } = await import("../upstreams/upstreams.ts");
      upstreams = new Upstreams(first, {
        hasCommand,
        isInPod: traits.isInPod === true,
        cache,
        log,
      });
    }
    const placed = (await upstreams?.place(config, change)) ?? [];
    const { listen, mayMoveListen: mayMove, mayMoveAdmin } = choosePorts(config);
    const requests = outboundListeners(
      { listen, mayMove, tcp: config.tcp, upstreams: placed },
      { handler: proxy.plane.path, pools, admission, log, security, servicePorts },
    );
    const { routes, instances } = config;
    const plan = { config, routes, routeHosts: routeHostsOf(config), upstreams: placed, instances };
    await prepareProxy(plan, { requests, mayMoveAdmin }, change);
    upstreams?.prepare(config, placed, change, () => proxy.instances.drained());
    change.onCommit(() => {
      current = config;
    });
  };

  const listenAddress = (): string => proxy.listeners.addresses.get(REQUEST_LISTENER_KEY) ?? "";
  return {
    proxy,
    pools,
    get config() {
      return current;
    },
    get listenAddress() {
      return listenAddress();
    },
    get tcpAddresses() {
      return tcpListenerKeys(current.tcp).map((key) => proxy.listeners.addresses.get(key) ?? "");
    },
    get movedPorts() {
      return {
        listen: ifMoved(choosePorts(current).listen, listenAddress()),
        admin: ifMoved(current.admin, proxy.adminAddress),
      };
    },
    get upstreams() {
      return upstreams;
    },
    start: (change) => prepare(first, change),
    async reload(wanted, change) {
      checkOutsideRefusal(wanted, options);
      const { settings, ...reloaded } = planApplicationReload(current, wanted, options.fixed);
      await prepare(settings, change);
      return reloaded;
    },
  };
}

/** `--capture` keeps the ports closed by itself, and its agent may lack the privileges for further rules. */
function blockerOfCapture(upstreams: () => Upstreams | undefined): PortBlocker {
  return {
    block: async (wanted) =>
      new Set(
        upstreams()?.isCaptureInForce
          ? wanted.flatMap((one) => (one.isPortClosed ? one.key : []))
          : [],
      ),
  };
}

function ifMoved(wanted: string, bound: string): string | undefined {
  return hasPortChanged(wanted, bound) ? wanted : undefined;
}

function configuredPorts({ listen }: ApplicationConfig): PortChoice {
  return { listen, mayMoveListen: false, mayMoveAdmin: false };
}

/** Returns the allowed Host values. With TLS any host is safe, because browsers check the certificate's name. */
function routeHostsOf({ tls, routeHosts, listen }: ApplicationConfig): readonly string[] {
  return tls.cert === undefined ? [...routeHosts, withoutPort(listen)] : [ANY_HOST];
}

/** @throws MeshError INVALID_ARGUMENT if the agent is to refuse calls that do not pass through it */
function checkOutsideRefusal(config: ApplicationConfig, { traits }: ApplicationOptions): void {
  if (config.refuseOutsideHosts && !traits.passesOutside)
    throw new MeshError(
      "INVALID_ARGUMENT",
      "--refuse-outside-hosts (refuseOutsideHosts) needs `weir agent -- COMMAND` or a pod, because other applications reach outside hosts without the agent",
    );
}
