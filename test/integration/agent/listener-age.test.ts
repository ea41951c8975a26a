import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { listenerAgeMs } from "../../../src/shared/process/listener-age.ts";
import { freePort } from "../../support/harness/free-port.ts";

test.skipIf(process.platform !== "linux")(
  "a port is as old as the process that listens there",
  async () => {
    const port = await freePort();
    expect(await listenerAgeMs(port)).toBeUndefined();
    const server = createServer().listen(port, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const beforeMs = process.uptime() * 1_000;
    const ageMs = await listenerAgeMs(port);
    // The kernel counts in hundredths of a second, and from before Node's own start.
    expect(ageMs).toBeGreaterThan(beforeMs - 50);
    expect(ageMs).toBeLessThan(process.uptime() * 1_000 + 30_000);
  },
);
