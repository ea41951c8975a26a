import { randomUUID } from "node:crypto";
import type { PartialApi } from "../../../../api/control-plane-api.ts";
import type { DataPlane } from "../../../../proxy/data-plane.ts";
import type {
  AcmeCertificateState,
  AcmeSettings,
  GatewayRouteRef,
  GatewaySettings,
  PublicCertificates,
} from "../../../../proxy/gateway.ts";
import type { CertificateState } from "../../../../shared/core/gateway-report.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { systemClock as clock } from "../../../../shared/timing/system-clock.ts";
import { readCaBundle } from "../../../../shared/tls/certificate-checks.ts";
import type { CertificateManager } from "./certificate-manager.ts";
import { hostsOfRoute } from "./core/hosts.ts";
import { type CertificateReportDependencies, startCertificateReports } from "./rounds.ts";

export interface CertificatesOptions {
  readonly gateway: GatewaySettings;
  readonly stateDir: string;
  readonly softwareVersion: string;
  readonly isJoined: boolean;
  readonly plane: Pick<DataPlane, "table" | "connection">;
  readonly openApi: (address: string) => PartialApi<"gateways">;
  readonly served: PublicCertificates;
  /** Notifies the workers of changed certificates and challenges. */
  readonly onIssued: (issued: AcmeCertificateState) => void;
  readonly log: Log;
}

/** The certificate management that runs in a gateway's primary process. */
export interface GatewayCertificateService {
  /** Must be called after the ports are open. */
  start(): void;
  states(): CertificateState[];
  whyNotReady(): string[];
  retryNow(): void;
  stop(): Promise<void>;
}

/** Sets up certificate management, and loads the saved certificates before the first connection. @throws MeshError */
export async function openGatewayCertificates(
  options: CertificatesOptions,
): Promise<GatewayCertificateService> {
  const { gateway, plane, served, log } = options;
  const runId = randomUUID();
  const manager = gateway.acme && (await newCertificateManager(gateway.acme, runId, options));
  const route = gateway.ports[0]?.route;
  const serve = (issued: AcmeCertificateState): void => {
    served.useIssued(issued);
    options.onIssued(issued);
  };
  if (manager) serve(manager.issued);
  let stopRounds: (() => Promise<void>) | undefined;
  const states = () => [...served.states(), ...(manager?.states() ?? [])];
  return {
    start() {
      if (route === undefined) return;
      manager?.start({
        hosts() {
          const entry = plane.table.entry(serviceKey(route.namespace, route.service));
          if (entry === undefined || entry.origin === "waiting") return undefined;
          return hostsOfRoute(entry.upstream.rules?.spec ?? {});
        },
        hasFileFor: (host, wallMs) => served.hasFileFor(host, wallMs),
        serve,
      });
      const { report, close } = reporter(runId, route, options);
      const stop = startCertificateReports({ manager, states, report, clock, log });
      stopRounds = () => stop().finally(close);
    },
    states,
    whyNotReady: () => manager?.whyNotReady() ?? [],
    retryNow: () => manager?.retryFailedOrders(),
    async stop() {
      await Promise.all([stopRounds?.(), manager?.stop()]);
    },
  };
}

/** Imports the ACME modules lazily, so that they load only if the `acme` setting is used. */
async function newCertificateManager(
  { directory, email, ca: caFile }: AcmeSettings,
  runId: string,
  { stateDir, isJoined, softwareVersion, log }: CertificatesOptions,
): Promise<CertificateManager> {
  if (!isJoined)
    log.warn(
      {},
      "without an identity, every program that the control plane takes for this gateway can ask for its keys",
    );
  const [
    { CertificateManager },
    { createAcmeAuthority: acmeAuthority },
    { AcmeFolder },
    { createKeyOperations: siteKeys },
  ] = await Promise.all([
    import("./certificate-manager.ts"),
    import("./io/acme-authority.ts"),
    import("./io/acme-folder.ts"),
    import("./io/site-keys.ts"),
  ]);
  const [store, keys] = [new AcmeFolder(stateDir, log), siteKeys()];
  const ca = caFile && readCaBundle(caFile, clock.wallMs());
  const authority = acmeAuthority({ directory, email, ca, softwareVersion, store, log });
  return new CertificateManager({ runId, directory, authority, store, keys, clock, log });
}

/** Sends certificate reports to whichever replica currently serves the gateway's Watch stream. */
function reporter(
  runId: string,
  { namespace, service: route }: GatewayRouteRef,
  { plane, openApi }: CertificatesOptions,
) {
  let open: { readonly address: string; readonly api: PartialApi<"gateways"> } | undefined;
  const close = (): void => {
    open?.api.close();
    open = undefined;
  };
  const report: CertificateReportDependencies["report"] = async (certificates, note) => {
    const { isConnected, address } = plane.connection;
    if (!isConnected || open?.address !== address) close();
    if (!isConnected) return undefined;
    open ??= { address, api: openApi(address) };
    try {
      return await open.api.gateways.reportGateway({ runId, namespace, route, certificates, note });
    } catch (error) {
      // Reconnects for the next report: a new gRPC channel has no backoff, and uses the renewed identity certificate.
      close();
      throw error;
    }
  };
  return { report, close };
}
