import { grpcProber } from "../../../../io/grpc/client/grpc-prober.ts";
import type { Admission } from "../../../../io/listener/admission.ts";
import { systemNetwork } from "../../../../io/local-network.ts";
import { countOpenFiles, openFilesLimit } from "../../../../io/open-files.ts";
import { whyNotHttp } from "../../../../io/probe/http-detector.ts";
import { httpProber } from "../../../../io/probe/http-prober.ts";
import { tcpProber } from "../../../../io/probe/tcp-prober.ts";
import { EndpointPools } from "../../../../io/proxy/endpoint-pools.ts";
import { openInbound } from "../../../../io/proxy/inbound-listener.ts";
import { createInternalExchange } from "../../../../io/proxy/own-exchange.ts";
import { tunnelProber } from "../../../../io/proxy/tcp/tunnel-prober.ts";
import { sessionSigner } from "../../../../io/tls/session-signer.ts";
import { openOtlpSpanWriter } from "../../../../io/traces/otlp-span-writer.ts";
import type { CleanupStack } from "../../../../lifecycle/cleanup-stack.ts";
import type { ConnectionPermits } from "../../../../ports/connection-permits.ts";
import type { FilterDependencies } from "../../../../ports/filter-dependencies.ts";
import type { InboundListenerSpec } from "../../../../ports/inbound-listener-spec.ts";
import type { BindOptions } from "../../../../ports/listener.ts";
import type { Log } from "../../../../ports/log.ts";
import type { MeshIdentity } from "../../../../ports/mesh-identity.ts";

export const PROBERS = { http: httpProber, tcp: tcpProber, grpc: grpcProber };

/** Creates the I/O dependencies with which an agent process sends requests. @throws MeshError */
export async function requestDependencies(
  settings: {
    readonly sessionKeyFile?: string | undefined;
    readonly stateDir: string;
  },
  deps: {
    readonly softwareVersion: string;
    readonly log: Log;
    readonly admission: Admission;
    readonly identity: MeshIdentity | undefined;
    readonly permits: ConnectionPermits | undefined;
  },
  cleanup: CleanupStack,
) {
  const { softwareVersion, log, admission, identity } = deps;
  const pools = await cleanup.open(
    () => new EndpointPools(identity, deps.permits),
    (open) => open.destroy(),
  );
  return {
    pools,
    identity,
    network: systemNetwork,
    signer: sessionSigner(settings.sessionKeyFile),
    openSpans: (url: string | undefined) => openOtlpSpanWriter({ url, softwareVersion, log }),
    openInbound: (spec: InboundListenerSpec, bind: BindOptions) =>
      openInbound(spec, { ...bind, pools, admission, identity }),
    tunnelProber: tunnelProber(pools.tls),
    retirePool: pools.retire.bind(pools),
    cutPool: pools.cut.bind(pools),
    filters: filterDependencies(pools, settings.stateDir),
    processStats: () => processStats(admission),
    whyNotHttp,
  };
}

function filterDependencies(pools: EndpointPools, stateDir: string): FilterDependencies {
  return {
    exchangeFor: (call, done) => createInternalExchange(pools, call, done),
    async tokenTools() {
      const [{ parseVerifyingKeys: keysOf }, { download }, { keySetFiles }] = await Promise.all([
        import("../../../../io/tokens/verifying-keys.ts"),
        import("../../../../io/tokens/download.ts"),
        import("../../../../io/file/key-set-files.ts"),
      ]);
      return { keysOf, download, ...keySetFiles(stateDir) };
    },
  };
}

function processStats(admission: Admission) {
  const { user, system } = process.cpuUsage();
  return {
    residentBytes: process.memoryUsage.rss(),
    cpuSeconds: (user + system) / 1e6,
    uptimeSeconds: process.uptime(),
    admission: admission.stats,
    isOverloaded: admission.isOverloaded,
    openFiles: countOpenFiles(),
    openFilesLimit: openFilesLimit(),
  };
}
