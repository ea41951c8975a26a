import { expect, onTestFinished, test } from "vitest";
import { aRegisterInput, quietLog } from "../../../../test/support/control-plane/control-plane.ts";
import { aCaller, aSecuredControlPlane } from "../../../../test/support/identity/rights.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { adminHandlers } from "../../../api/grpc/admin-server.ts";
import type { AdminService } from "../../../api/registry-service.ts";
import { DiagnoseRequest } from "../../../gen/weir/v1/admin.ts";
import { adminPages } from "../admin/admin-pages.ts";
import { alarmPages } from "./alarm-views.ts";
import { AlarmMonitor } from "./alarms.ts";

/** Starts a secured replica at which `orders` fails after the change of a resource. */
async function aFailingMesh(kind: string, name: string) {
  const { plane, clock, apply } = aSecuredControlPlane("strict");
  onTestFinished(() => void plane.stop());
  const settings = { channels: [], rules: {}, resolveAfterMs: 0, groupWaitMs: 0, name: "weir" };
  const monitor = new AlarmMonitor({ ...settings, plane, clock, log: quietLog });
  onTestFinished(monitor.start());
  const grants = [
    { to: ["service/shop/*"], verbs: ["inspect"], on: ["*"] },
    { to: ["service/shop/lister"], verbs: ["list"], on: ["default/*"] },
  ];
  await apply({ grants });
  plane.replica.register(aRegisterInput({ leaseMs: 300_000 }));
  await apply({}, { kind, name });
  plane.traffic.reported(aTrafficReport({ endpoints: [{ failed: 30 }] }));
  const alarms = alarmPages(monitor);
  const { admin, registry, traffic } = plane.access;
  const pages = adminPages(plane, alarms);
  const { signal } = new AbortController();
  /** Returns the four responses that carry the text of a finding. */
  const read = async (identity: string): Promise<string[]> => {
    const caller = aCaller(identity);
    // A gRPC call has an identity only after a TLS handshake, so this service supplies the caller.
    const asCaller: Pick<AdminService, "status" | "redacted"> = {
      status: () => admin.status(caller),
      redacted: (_, problems) => admin.redacted(caller, problems),
    };
    const handlers = adminHandlers(asCaller as AdminService, registry, traffic, alarms);
    const call = { request: DiagnoseRequest.decode(new Uint8Array()), getPath: () => "" };
    const responses = await Promise.all([
      ...["/findings", "/alarms"].map((path) =>
        pages[path]?.({ path, query: new Map(), caller, signal }),
      ),
      ...[handlers.diagnose, handlers.listAlarms].map(
        (handle) =>
          new Promise((resolve) => handle(call as never, (error, body) => resolve(error ?? body))),
      ),
    ]);
    return responses.map((one) => JSON.stringify(one));
  };
  return { clock, read };
}

test.each([
  ["Route", "orders"],
  ["NamespaceAccess", "default"],
])("findings and alarms name a changed %s only to callers that may read it", async (kind, name) => {
  const { clock, read } = await aFailingMesh(kind, name);
  // The alarm is pending at first, and fires in the second round.
  for (const ms of [10_000, 70_000]) {
    clock.advance(ms);
    for (const text of await read("shop/lister"))
      expect(text).toContain(`The ${kind} ${name} was changed`);
    for (const text of await read("shop/cart")) {
      expect(text).toContain("100 % of requests failed");
      expect(text).not.toContain("was changed");
    }
  }
});
