import { once } from "node:events";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { splitHostPort } from "../../../src/core/model/host-port.ts";
import { CAN_SHARE_PORTS, listen } from "../../../src/io/listener/listen.ts";

const BURST = 80;

test.runIf(CAN_SHARE_PORTS)(
  "a port with several sockets accepts a burst in few turns, and closes them all",
  async () => {
    let accepted = 0;
    const port = { name: "requests", flag: "--listen", socketCount: 8 };
    const listener = await listen("127.0.0.1:0", port, () => accepted++);
    onTestFinished(() => listener.stop());
    const address = splitHostPort(listener.address);
    for (let i = 0; i < BURST; i++)
      connect(address)
        .on("error", () => undefined)
        .resume();
    // Only turns that accept count, so that a slow kernel changes nothing.
    let turns = 0;
    while (accepted < BURST) {
      const before = accepted;
      await nextTurn();
      if (accepted > before) turns++;
    }
    expect(turns).toBeLessThan(BURST / 2);
    await listener.stop();
    await expect(once(connect(address), "connect")).rejects.toThrow("ECONNREFUSED");
  },
);
