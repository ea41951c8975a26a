import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { FakeControlPlaneApi } from "../../test/support/cli/fake-control-plane-api.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { noQuorumErrorDetail } from "../shared/core/quorum-outage.ts";
import { withElectionRetries } from "./election-retries.ts";

const IN_DOUBT = "failed; the change may still take effect when NATS has a quorum again";

test.each([
  ["an unconfirmed change with a request id", noQuorumErrorDetail(true), "id", 9_000, "stored"],
  ["an unsent change without a request id", noQuorumErrorDetail(false), "", 9_000, "stored"],
  ["an unconfirmed change without a request id", noQuorumErrorDetail(true), "", 100, IN_DOUBT],
  ["a change that fails for another reason", {}, "id", 100, "failed"],
  ["a change during a lasting outage", noQuorumErrorDetail(false), "id", 11_000, "failed"],
])(
  "a write is retried through a NATS leader election only if that is safe and useful: %s",
  async (_, detail, requestId, outageMs, expected) => {
    const [clock, replica] = [new FakeClock(), new FakeControlPlaneApi()];
    const electedAtMs = clock.nowMs() + outageMs;
    const applyResources = async (): Promise<string> => {
      if (clock.nowMs() < electedAtMs) throw new MeshError("STORAGE_FAILED", "failed", detail);
      return "stored";
    };
    Object.assign(replica.resources, { applyResources });
    const outcome = withElectionRetries(replica, clock)
      .resources.applyResources({ requestId } as never)
      .catch((error: Error) => error.message);
    for (let step = 0; step < 30; step++) await nextTurn().then(() => clock.advance(500));
    expect(await outcome).toBe(expected);
  },
);

test("a rejected retry still says that the first attempt may take effect", async () => {
  const [clock, replica] = [new FakeClock(), new FakeControlPlaneApi()];
  const errors = [new MeshError("STORAGE_FAILED", "unconfirmed", noQuorumErrorDetail(true))];
  const endMaintenance = () =>
    Promise.reject(errors.pop() ?? new MeshError("NOT_SYNCED", "failed"));
  Object.assign(replica.maintenance, { endMaintenance });
  const outcome = withElectionRetries(replica, clock)
    .maintenance.endMaintenance({ target: undefined })
    .catch((error: Error) => error.message);
  await nextTurn().then(() => clock.advance(500));
  expect(await outcome).toBe(IN_DOUBT);
});
