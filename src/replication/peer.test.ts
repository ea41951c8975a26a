import { expect, test } from "vitest";
import type { Heartbeat } from "./core/messages.ts";
import { PullSlots } from "./core/pull-slots.ts";
import { PeerSyncState } from "./peer.ts";

test("a pull whose retry fell into the peer's silence is woken by the peer's next heartbeat", () => {
  const wakes: number[] = [];
  const peer = new PeerSyncState(
    "two",
    0,
    () => 0.5,
    new PullSlots(),
    (ms) => wakes.push(ms),
    1,
  );
  const want = { kind: "changes", afterSeq: 0 };
  const plan = () => ({ isLoad: false, begin: () => ({ want }) as never });
  peer.catchUp.schedulePull("changes", 0);
  const requests = peer.catchUp.tick(0, plan);
  const retryMs = wakes.at(-1) ?? 0;
  expect([requests.length > 0, retryMs > 0]).toEqual([true, true]);

  // The replicator does not call `tick` for a silent peer, so the timer of the retry is used up.
  wakes.length = 0;
  peer.beat({ capabilities: [] } as unknown as Heartbeat, retryMs + 1_000);
  expect(wakes).toEqual([retryMs]);
});
