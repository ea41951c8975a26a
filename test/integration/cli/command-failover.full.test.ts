import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aReplicaProcess, WeirProcess } from "../../support/programs/weir-process.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

const LIMIT_MS = 60_000;

const weir = (...args: string[]) => new WeirProcess(args);

test.skipIf(findNatsServer() === undefined)(
  "running CLI commands fail over when their replica is killed",
  { timeout: 4 * LIMIT_MS },
  async () => {
    const { url } = await startNatsServer();
    const [one, two] = await Promise.all([
      aReplicaProcess("one", url),
      aReplicaProcess("two", url),
    ]);
    await waitUntil("one knows two", async () =>
      (await one.page("/members")).includes(two.address),
    );
    // The commands get one replica's address, and learn the other address from that replica.
    const watching = weir("watch", "orders", "--server", one.address);
    const registering = weir(
      "register",
      "orders",
      "127.0.0.1:8081",
      "--id",
      "a",
      // A drain would wait for the agents of the killed replica.
      "--drain-deadline=0s",
      "--server",
      one.address,
    );
    await registering.line(/registered default\/orders/);
    await watching.line(/^\+ .* a 127/m);

    await one.process.end("SIGKILL");
    await watching.line(/connected again, watching through replica two/);
    await registering.line(/renewing again/);
    expect(JSON.parse(await two.page("/instances?service=orders"))).toMatchObject([
      { id: "a", state: "healthy", generation: 2, session: expect.stringMatching(/./) },
    ]);

    const both = ["--server", one.address, "--server", two.address];
    expect(
      await weir("register", "orders", "127.0.0.1:8082", "--id", "b", "--once", ...both).exited,
    ).toBe(0);
    await watching.line(/^\+ .* b 127/m);
    await weir("watch", "orders", ...both).line(/^\+ .* b 127.*already registered/m);
    const check = weir(
      "check",
      "-o",
      "json",
      "--server",
      `${one.address},${two.address}`,
      "--agent",
      one.address,
    );
    await check.exited;
    expect(JSON.parse(check.stdout).server).toBe(two.address);

    expect(await registering.end("SIGTERM")).toBe(0);
    await watching.line(/^- .* a 127.*deregistered/m);
    expect(watching.stdout.match(/^[-+~] .* a 127/gm)).toHaveLength(2);
  },
);
