import { Metadata, ServerInterceptingCall, type ServerInterceptor } from "@grpc/grpc-js";
import {
  encodeOrcaReport,
  GRPC_LOAD_REPORT_TRAILER,
} from "../../../../balancing/binary-orca-report.ts";
import { ServerLoadMeter } from "../../../../balancing/core/served-load.ts";
import { outcomeOfGrpcCode, resultOfGrpcCode } from "../../../../proxy/core/outcome.ts";
import { operationOf } from "../../../../routing/core/operation.ts";
import type { AttemptOutcome } from "../../../../shared/core/attempt-outcome.ts";
import { ABANDONED_RESULT, type RequestResult } from "../../../../shared/core/request-outcome.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { InboundCounter } from "../../../../telemetry/core/served-counter.ts";

export type { ServerInterceptor };

const PROBES = "/grpc.health.v1.Health/";

/**
 * Returns an interceptor that adds a load report to each gRPC response. Servers that share the interceptor report as
 * one instance.
 * @param counterAt returns a port's request counter, which is reported to the control plane
 */
export function createLoadReportInterceptor(
  clock: Clock,
  counterAt: (port: number | undefined) => InboundCounter,
): ServerInterceptor {
  const served = new ServerLoadMeter(clock.nowMs());
  return ({ path }, call) => {
    const begun = served.begin(clock.nowMs());
    const { localPort } = call.getConnectionInfo();
    const counter = path.startsWith(PROBES) ? undefined : counterAt(localPort);
    counter?.begin();
    let isOver = false;
    const end = (outcome: AttemptOutcome, result: RequestResult): void => {
      if (isOver) return;
      isOver = true;
      const nowMs = clock.nowMs();
      served.end(begun, outcome, nowMs);
      counter?.end(outcome, nowMs - begun.startedAtMs);
      counter?.requests.add(operationOf("grpc", "", path), "", result, nowMs - begun.startedAtMs);
    };
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onCancel() {
            end("cancelled", ABANDONED_RESULT);
          },
        }),
      sendStatus(status, next) {
        const metadata = status.metadata ?? new Metadata();
        const outcome = outcomeOfGrpcCode(status.code);
        const report = encodeOrcaReport(served.report(clock.nowMs(), isOver ? undefined : outcome));
        metadata.set(GRPC_LOAD_REPORT_TRAILER, Buffer.from(report));
        end(outcome, resultOfGrpcCode(status.code));
        next({ ...status, metadata });
      },
    });
  };
}
