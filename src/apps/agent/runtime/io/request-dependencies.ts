import type { MeshIdentity } from "../../../../identity/mesh-identity.ts";
import { createHandshakeProber } from "../../../../identity/tls/handshake-prober.ts";
import { createFilterDependencies } from "../../../../proxy/filters/system-dependencies.ts";
import type { InboundListenerSpec } from "../../../../proxy/inbound-listener-spec.ts";
import type { ConnectionPermits } from "../../../../proxy/relay/connection-permits.ts";
import { EndpointPools } from "../../../../proxy/relay/endpoint-pools.ts";
import { openInboundListener } from "../../../../proxy/relay/inbound-listener.ts";
import { createTunnelProber } from "../../../../proxy/tcp/tunnel-prober.ts";
import type { AdmissionQueues } from "../../../../shared/listener/admission.ts";
import type { BindOptions } from "../../../../shared/listener/listener.ts";
import type { DropCounter } from "../../../../shared/log/drop-counter.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { systemNetwork } from "../../../../shared/network/local-network.ts";
import { grpcProber } from "../../../../shared/probe/grpc-prober.ts";
import { httpProber } from "../../../../shared/probe/http-prober.ts";
import { tcpProber } from "../../../../shared/probe/tcp-prober.ts";
import type { CleanupStack } from "../../../../shared/process/cleanup-stack.ts";
import { countOpenFiles, openFilesLimit } from "../../../../shared/process/open-files.ts";
import { createSessionSigner } from "../../../../shared/tls/session-signer.ts";
import { openOtlpSpanWriter } from "../../../../telemetry/traces/otlp-span-writer.ts";
import { detectNonHttp } from "../http-detector.ts";

export const PROBERS_BY_KIND = { http: httpProber, tcp: tcpProber, grpc: grpcProber };

/** @throws MeshError */
export async function openRequestDependencies(
  settings: {
    readonly sessionKeyFile?: string | undefined;
    readonly stateDir: string;
  },
  deps: {
    readonly softwareVersion: string;
    readonly log: Log;
    readonly admission: AdmissionQueues;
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
    signer: createSessionSigner(settings.sessionKeyFile),
    openSpans: (url: string | undefined, drops: DropCounter) =>
      openOtlpSpanWriter({ url, softwareVersion, log, drops }),
    openInbound: (spec: InboundListenerSpec, bind: BindOptions) =>
      openInboundListener(spec, { ...bind, pools, admission, identity }),
    handshakeProber: createHandshakeProber(pools.tls.dialer),
    tunnelProber: createTunnelProber(pools.tls),
    retirePool: pools.retire.bind(pools),
    cutPool: pools.cut.bind(pools),
    filters: createFilterDependencies(pools, settings.stateDir),
    processStats: () => processStats(admission),
    whyNotHttp: detectNonHttp,
  };
}

function processStats(admission: AdmissionQueues) {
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
