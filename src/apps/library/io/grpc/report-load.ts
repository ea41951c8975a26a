import { Metadata, ServerInterceptingCall, type ServerInterceptor } from "@grpc/grpc-js";
import { ServedLoad } from "../../../../core/balancing/served-load.ts";
import type { Outcome } from "../../../../core/model/outcome.ts";
import { outcomeOfCall } from "../../../../core/resilience/outcome.ts";
import { encodeOrcaReport, GRPC_REPORT } from "../../../../io/wire/orca-report.ts";
import type { Clock } from "../../../../ports/clock.ts";

export type { ServerInterceptor };

/** Reports the load of gRPC servers with each call. Servers that share it are one instance. */
export function reportLoadInterceptorOn(clock: Clock): ServerInterceptor {
  const served = new ServedLoad(clock.nowMs());
  return (_method, call) => {
    const begun = served.begin(clock.nowMs());
    let isOver = false;
    const end = (outcome: Outcome): void => {
      if (!isOver) served.end(begun, outcome, clock.nowMs());
      isOver = true;
    };
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onCancel() {
            end("cancelled");
          },
        }),
      sendStatus(status, next) {
        const metadata = status.metadata ?? new Metadata();
        const outcome = outcomeOfCall(status.code);
        const report = encodeOrcaReport(served.report(clock.nowMs(), isOver ? undefined : outcome));
        metadata.set(GRPC_REPORT, Buffer.from(report));
        end(outcome);
        next({ ...status, metadata });
      },
    });
  };
}
