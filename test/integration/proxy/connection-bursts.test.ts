import { once } from "node:events";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { CAN_SHARE_PORTS } from "../../../src/shared/listener/bound-port.ts";
import { listen } from "../../../src/shared/listener/listen.ts";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";

const BURST = 80;

test.runIf(CAN_SHARE_PORTS)(
  "a listener with several sockets accepts a burst of connections in few event loop turns",
  async () => {
    let accepted = 0;
    const port = {
      name: "requests",
      flag: "--listen",
      crowds: { socketCount: 8, admission: new AdmissionQueues() },
    };
    const listener = await listen(await freeAddress(), port, () => accepted++);
    onTestFinished(() => listener.stop());
    const address = splitHostPort(listener.address);
    for (let i = 0; i < BURST; i++)
      connect(address)
        .on("error", () => undefined)
        .resume();
    // Counts only the event loop turns that accept a connection, so a slow kernel cannot affect the result.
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

test.runIf(CAN_SHARE_PORTS)(
  "a listener that takes over a port in the same process also receives the connections that were waiting to be accepted",
  async () => {
    const accepted = { former: 0, next: 0 };
    const port = {
      name: "requests",
      flag: "--listen",
      crowds: { socketCount: 8, admission: new AdmissionQueues() },
    };
    const former = await listen(await freeAddress(), port, () => accepted.former++);
    const next = await listen(former.address, { ...port, takeOver: true }, () => accepted.next++);
    onTestFinished(() => next.stop());
    for (let i = 0; i < BURST; i++)
      connect(splitHostPort(former.address)).on("error", () => undefined);
    // After this tick, Node has opened the connections but has not accepted them yet.
    await new Promise((resolve) => process.nextTick(resolve));
    await former.stop();
    await waitUntil(() => expect(accepted).toEqual({ former: 0, next: BURST }));
  },
);

test.runIf(CAN_SHARE_PORTS).each([
  ["127.0.0.1", "127.0.0.1"],
  ["0.0.0.0", "127.0.0.1"],
  ["127.0.0.1", "0.0.0.0"],
])("listeners that start together on %s and %s never share a port", async (...hosts) => {
  const port = { name: "requests", flag: "--listen", mayMove: true };
  // The second listener starts at each step of the first one's bind.
  for (let turns = 0; turns < 12; turns++) {
    const wanted = await freePort();
    const listeners = await Promise.all(
      hosts.map(async (host, index) => {
        for (let turn = 0; turn < index * turns; turn++) await nextTurn();
        return listen(`${host}:${wanted}`, port, (socket) => socket.destroy());
      }),
    );
    const owners = listeners.filter(({ address }) => splitHostPort(address).port === wanted);
    await Promise.all(listeners.map((one) => one.stop()));
    // Overlapping addresses that are reserved at the same moment both give way.
    expect(hosts[0] === hosts[1] ? [1] : [0, 1]).toContain(owners.length);
  }
});

test.runIf(CAN_SHARE_PORTS)(
  "a listener on all addresses cannot take the port of a suspended listener",
  async () => {
    const port = { name: "requests", flag: "--listen" };
    const suspended = await listen(await freeAddress(), port, (socket) => socket.destroy());
    onTestFinished(() => suspended.stop());
    await suspended.setAccepting(false);
    const everywhere = suspended.address.replace("127.0.0.1", "0.0.0.0");
    await expect(listen(everywhere, port, (socket) => socket.destroy())).rejects.toThrow("in use");
  },
);

test("a listener that stops gracefully serves the connections that were waiting to be accepted", async () => {
  const port = { name: "requests", flag: "--listen", takeOver: false };
  const listener = await listen(await freeAddress(), port, (socket) =>
    socket.resume().end("served"),
  );
  const responses = Array.from({ length: BURST }, () =>
    connect(splitHostPort(listener.address)).toArray().then(String, String),
  );
  await new Promise((resolve) => process.nextTick(resolve));
  await listener.stop(60_000);
  expect(new Set(await Promise.all(responses))).toEqual(new Set(["served"]));
});
