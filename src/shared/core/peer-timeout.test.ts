import { expect, test, vi } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { startPeerTimeout } from "./peer-timeout.ts";

test.each([1, 4, 5, 6, 250, 1_001, 15_000])(
  "a peer timeout of %d ms expires on time",
  (timeoutMs) => {
    const [clock, expire] = [new FakeClock(), vi.fn()];
    startPeerTimeout(clock, timeoutMs, expire);
    clock.advance(timeoutMs - 1);
    expect(expire).not.toHaveBeenCalled();
    clock.advance(1);
    expect(expire).toHaveBeenCalledOnce();
  },
);

test.each([0, 300, 999])(
  "a peer timeout that is cancelled after %d ms never fires",
  (elapsedMs) => {
    const [clock, expire] = [new FakeClock(), vi.fn()];
    const cancel = startPeerTimeout(clock, 1_000, expire);
    clock.advance(elapsedMs);
    cancel();
    clock.advance(10_000);
    expect(expire).not.toHaveBeenCalled();
  },
);
