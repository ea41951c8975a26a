import type { Server } from "node:http";
import onHeaders from "on-headers";
import {
  formatOrcaReport,
  REPORT_FORMAT_HEADER,
  REPORT_HEADER,
} from "../../../../balancing/core/orca-report.ts";
import { ServerLoadMeter } from "../../../../balancing/core/served-load.ts";
import { outcomeOfHttpStatus, resultOfHttpStatus } from "../../../../proxy/core/outcome.ts";
import { operationOf } from "../../../../routing/core/operation.ts";
import type { AttemptOutcome } from "../../../../shared/core/attempt-outcome.ts";
import { ABANDONED_RESULT } from "../../../../shared/core/request-outcome.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { InboundCounter } from "../../../../telemetry/core/served-counter.ts";

/**
 * Adds a load report to a server's responses when the request asks for one.
 * @param counterAt returns a port's request counter, which is reported to the control plane
 */
export function enableHttpLoadReports(
  server: Pick<Server, "prependListener">,
  clock: Clock,
  counterAt?: (port: number | undefined) => InboundCounter,
): void {
  const served = new ServerLoadMeter(clock.nowMs());
  server.prependListener("request", (request, response) => {
    const begun = served.begin(clock.nowMs());
    const isProbe = request.headers["user-agent"] === "weir-probe";
    const counter = isProbe ? undefined : counterAt?.(request.socket.localPort);
    counter?.begin();
    // Read the URL immediately, because routers rewrite it.
    const operation = counter ? operationOf("http", request.method ?? "", request.url ?? "") : "";
    let respondedAtMs: number | undefined;
    response.once("close", () => {
      const { writableFinished, statusCode } = response;
      const outcome: AttemptOutcome = writableFinished
        ? outcomeOfHttpStatus(statusCode)
        : "cancelled";
      const nowMs = clock.nowMs();
      served.end(begun, outcome, nowMs);
      counter?.end(outcome, nowMs - begun.startedAtMs);
      const result = response.headersSent ? resultOfHttpStatus(statusCode) : ABANDONED_RESULT;
      counter?.requests.add(operation, "", result, (respondedAtMs ?? nowMs) - begun.startedAtMs);
    });
    onHeaders(response, () => {
      respondedAtMs = clock.nowMs();
      if (request.headers[REPORT_FORMAT_HEADER.name] === undefined) return;
      const report = served.report(respondedAtMs, outcomeOfHttpStatus(response.statusCode));
      response.setHeader(REPORT_HEADER, formatOrcaReport(report));
    });
  });
}
