import type { Server } from "node:http";
import onHeaders from "on-headers";
import { orcaReport, REPORT_HEADER, REPORT_WISH } from "../../../../core/balancing/orca-report.ts";
import { ServedLoad } from "../../../../core/balancing/served-load.ts";
import type { Outcome } from "../../../../core/model/outcome.ts";
import { outcomeOfStatus } from "../../../../core/resilience/outcome.ts";
import type { Clock } from "../../../../ports/clock.ts";

/** Lets a server report its load with its responses to those that ask for it. */
export function reportLoadOf(server: Pick<Server, "prependListener">, clock: Clock): void {
  const served = new ServedLoad(clock.nowMs());
  server.prependListener("request", (request, response) => {
    const begun = served.begin(clock.nowMs());
    response.once("close", () => {
      const { writableFinished, statusCode } = response;
      const outcome: Outcome = writableFinished ? outcomeOfStatus(statusCode) : "cancelled";
      served.end(begun, outcome, clock.nowMs());
    });
    if (request.headers[REPORT_WISH.name] === undefined) return;
    onHeaders(response, () => {
      const report = served.report(clock.nowMs(), outcomeOfStatus(response.statusCode));
      response.setHeader(REPORT_HEADER, orcaReport(report));
    });
  });
}
