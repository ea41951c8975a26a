/** Every caller inside Weir chooses endpoints by the same rules. `CALLERS` lists the intended differences. */
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { PAUSE_LABEL } from "../../../src/shared/core/restart-hold.ts";
import { msToDuration } from "../../../src/shared/wire/duration.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  type CalledService,
  type ServiceLayout,
  startCalledServices,
} from "../../support/mesh/called-services.ts";

/** More than the five failures in a row after which one of several equal instances is skipped. */
const CALLS = 8;

/** Errors count as lasting after three moments that are 1 s apart, so this many leave a margin. */
const MOMENTS = 5;

const WITH_BACKUP: ServiceLayout = { second: { priority: 1 } };
const WITH_FALLBACK = withSecondBackend({ fallback: true });
const WITHOUT_EJECTION = { ...WITH_BACKUP, resources: { Policy: { ejection: false } } };
const WITH_WEIGHT_ZERO = withSecondBackend({ weight: 0 });
const ONLY_FIRST: ServiceLayout = {
  resources: { Route: { backends: [{ subset: { version: "first" } }] } },
  mirrorSubset: { version: "first" },
};

const RESERVES = [
  ["backup", WITH_BACKUP],
  ["pure fallback", WITH_FALLBACK],
] as const;

function withSecondBackend(fields: object): ServiceLayout {
  const backends = [{ subset: { version: "first" } }, { subset: { version: "second" }, ...fields }];
  return { resources: { Route: { backends } }, mirrorSubset: { version: "first" } };
}

/** The result of a call after the caller has left the primary. */
function afterMove(layout: ServiceLayout, { usesBackends }: CalledService["caller"]): string {
  return layout === WITH_FALLBACK && !usesBackends ? "failed" : "second";
}

/** Runs a check for all callers at once, and reports every caller that fails it. */
async function forEveryCaller(
  layout: ServiceLayout,
  check: (service: CalledService) => Promise<void>,
): Promise<void> {
  const failures: Error[] = [];
  const checks = (await startCalledServices(layout)).map((service) =>
    check(service).catch((error: Error) => {
      failures.push(new Error(`${service.caller.name}: ${error.message}`, { cause: error }));
    }),
  );
  await Promise.all(checks);
  if (failures.length > 0) throw new AggregateError(failures);
}

/** Makes several calls at once. @returns the distinct results */
async function volley({ call }: CalledService): Promise<string[]> {
  return [...new Set(await Promise.all(Array.from({ length: CALLS }, call)))].sort();
}

/** Calls until a whole volley has the given result. */
function untilAllReach(name: string, service: CalledService): Promise<void> {
  return waitUntil(async () => expect(await volley(service)).toEqual([name]), { intervalMs: 300 });
}

test.each(RESERVES)(
  "a healthy primary with a %s gets every call, including the first ones",
  (_, layout) =>
    forEveryCaller(layout, async (service) => {
      expect(await volley(service)).toEqual(["first"]);
      expect(await volley(service)).toEqual(["first"]);
      expect(service.served).toHaveLength(2 * CALLS);
    }),
);

test.each(RESERVES)("a burst of errors moves nothing to the %s", (_, layout) =>
  forEveryCaller(layout, async (service) => {
    await untilAllReach("first", service);
    service.first.fail("500");
    expect(await volley(service)).toEqual(["failed"]);
    await service.first.recover();
    expect(await volley(service)).toEqual(["first"]);
  }),
);

test.each(RESERVES)("a refused connection moves traffic to the %s at once", (_, layout) =>
  forEveryCaller(layout, async ({ first, call, caller }) => {
    first.fail("refuses");
    expect(await call()).toBe(caller.retries ? "second" : "failed");
    // On a slow machine, one of these calls can already be a trial of the primary.
    expect(await Promise.all([call(), call()])).toContain(afterMove(layout, caller));
  }),
);

test.each([...RESERVES, ["backup, even with `ejection: false`", WITHOUT_EJECTION] as const])(
  "while the primary is unhealthy, calls go to the %s",
  (_, layout) =>
    forEveryCaller({ ...layout, first: { health: "unhealthy" } }, async (service) => {
      expect(await volley(service)).toEqual([afterMove(layout, service.caller)]);
      await service.registerFirst({ health: "healthy" });
      await untilAllReach("first", service);
    }),
);

test("a drained instance is a last resort, but not while it is in maintenance", () =>
  forEveryCaller({ second: { health: "unhealthy" } }, async (service) => {
    const { api, caller } = service;
    const instance = { namespace: "default", service: caller.name, instanceId: "first" };
    const target = { ...instance, machine: "" };
    const lease = { ...instance, registrationId: "" };
    const isConfirmed = { pending: [{ reason: "last-endpoint" }] };
    await waitUntil(async () =>
      expect(await api.registry.drain({ lease, deadlineMs: 0 })).toMatchObject(isConfirmed),
    );
    // A draining instance gets no mirrored copies.
    if (caller.name !== "mirror") expect(await volley(service)).toEqual(["first"]);
    const deadline = msToDuration(1);
    const request = { target, reason: "", addresses: [], allowEmpty: false, deadline };
    await waitUntil(async () =>
      expect((await api.maintenance.startMaintenance(request)).drain).toMatchObject(isConfirmed),
    );
    const { length } = service.served;
    expect(await service.callBriefly()).toBe("failed");
    expect(service.served).toHaveLength(length);
    await api.maintenance.endMaintenance({ target });
    await untilAllReach("first", service);
  }));

test("a rule whose subset is down reaches no other instance", () =>
  forEveryCaller({ ...ONLY_FIRST, first: { health: "unhealthy" } }, async (service) => {
    expect(await service.callBriefly()).toBe("failed");
    expect(service.served).toEqual([]);
    await service.registerFirst({ health: "healthy" });
    await untilAllReach("first", service);
  }));

test("an instance that lacks the port is skipped", () =>
  forEveryCaller({ first: { portName: "metrics" } }, async (service) => {
    expect(await volley(service)).toEqual(["second"]);
  }));

test("a paused primary delays the calls whose deadline is known, and the backup gets none", () =>
  forEveryCaller({ ...WITH_BACKUP, first: { labels: { [PAUSE_LABEL]: "1" } } }, async (service) => {
    const { atPause } = service.caller;
    const result = service.call();
    await (atPause === "waits" ? delay(300) : result);
    expect(service.served).toHaveLength(atPause === "sent" ? 1 : 0);
    await service.registerFirst({});
    expect(await result).toBe(atPause === "dropped" ? "failed" : "first");
    await untilAllReach("first", service);
  }));

test.concurrent.each(RESERVES)(
  "lasting errors move traffic to the %s, and recovery brings it back",
  (_, layout) =>
    forEveryCaller(layout, async (service) => {
      await untilAllReach("first", service);
      service.first.fail("500");
      await untilAllReach(afterMove(layout, service.caller), service);
      await service.first.recover();
      await untilAllReach("first", service);
    }),
);

test.concurrent.each([
  ["a version with weight 0", WITH_WEIGHT_ZERO],
  ["with `ejection: false`, the backup", WITHOUT_EJECTION],
])("%s gets nothing during lasting errors or refused connections", (_, layout) =>
  forEveryCaller(layout, async (service) => {
    expect(await volley(service)).toEqual(["first"]);
    service.first.fail("500");
    for (let moment = 0; moment < MOMENTS; moment++) {
      await delay(moment === 0 ? 0 : 1_000);
      expect(await volley(service)).toEqual(["failed"]);
    }
    service.first.fail("refuses");
    expect([await service.call(), await service.call()]).toEqual(["failed", "failed"]);
    expect(service.served).not.toContain("second");
  }),
);
