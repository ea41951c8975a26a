import {
  type CertificateState,
  GATEWAY_REPORT_TTL_MS,
  type GatewayReportResponse,
  truncateCertificateStates,
} from "../../../../shared/core/gateway-report.ts";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { CertificateManager } from "./certificate-manager.ts";

/** The interval between coordination rounds. An order takes about six rounds. */
const ROUND_MS = 1_000;

/** The report interval without ACME, when only alarms use reports. Short enough to tolerate one lost report. */
const REPORT_MS = GATEWAY_REPORT_TTL_MS / 3;

export interface CertificateReportDependencies {
  readonly manager: Pick<CertificateManager, "note" | "endRound" | "isAhead"> | undefined;
  readonly states: () => CertificateState[];
  /** Sends a report, and returns the other gateways' reports; `undefined` without a control plane. @throws MeshError */
  readonly report: (
    certificates: CertificateState[],
    note: string,
  ) => Promise<GatewayReportResponse | undefined>;
  readonly clock: Clock;
  readonly log: Log;
}

/** @returns a function that stops the periodic reports */
export function startCertificateReports({
  manager,
  states,
  report,
  clock,
  log,
}: CertificateReportDependencies): () => Promise<void> {
  let [isStopped, hasFailed, hasReported] = [false, false, false];
  let cancel = (): void => undefined;
  const round = async (): Promise<void> => {
    const note = manager?.note() ?? "";
    const certificates = truncateCertificateStates(states());
    const isSilent = note === "" && certificates.length === 0;
    const reported = isSilent ? Promise.resolve(undefined) : report(certificates, note);
    const answer = await reported.catch((error: unknown) => {
      if (!hasFailed && !isStopped)
        log.warn(
          { problem: errorMessage(error) },
          "the certificates cannot be reported to the control plane",
        );
      hasFailed = true;
      return undefined;
    });
    if (isStopped) return;
    if (answer !== undefined) [hasFailed, hasReported] = [false, true];
    manager?.endRound(answer);
    cancel = clock.after(manager || !hasReported ? ROUND_MS : REPORT_MS, () => void round());
  };
  void round();
  return async () => {
    isStopped = true;
    cancel();
    // Withdraws this gateway's report, unless the gateway has an order in progress or a newer certificate. In that
    // case, peers should wait for its restart instead of ordering.
    if (hasReported && !manager?.isAhead) await report([], "").catch(() => undefined);
  };
}
