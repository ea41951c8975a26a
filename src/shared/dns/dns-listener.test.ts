import { Socket } from "node:dgram";
import { expect, onTestFinished, test, vi } from "vitest";
import { freeAddress } from "../../../test/support/harness/free-port.ts";
import { type DnsHandler, listenForDns } from "./dns-listener.ts";

const SILENT: DnsHandler = { respond: () => undefined, refuse: () => undefined };

/** Uses a mock, because a test cannot occupy in advance the port that the kernel will choose. */
function failUdpBinds(count: number) {
  const bind = vi.spyOn(Socket.prototype, "bind");
  onTestFinished(() => bind.mockRestore());
  for (let i = 0; i < count; i++)
    bind.mockImplementationOnce(function (this: Socket) {
      const error = Object.assign(new Error("in use"), { code: "EADDRINUSE" });
      process.nextTick(() => this.emit("error", error));
      return this;
    });
  return bind;
}

test("port 0 moves to another port if a UDP socket holds the first", async () => {
  const bind = failUdpBinds(1);
  const server = await listenForDns("127.0.0.1:0", "--dns", SILENT);
  onTestFinished(() => server.stop());
  expect(server.address).toBe(`127.0.0.1:${bind.mock.lastCall?.[0]}`);
  expect(() => (bind.mock.contexts[0] as Socket).close()).toThrow("Not running");
});

test.each([
  ["port 0", 6, async () => "127.0.0.1:0"],
  ["a fixed port", 1, freeAddress],
])("%s fails at attempt %i", async (_, attempts, address) => {
  const bind = failUdpBinds(attempts);
  await expect(listenForDns(await address(), "--dns", SILENT)).rejects.toMatchObject({
    code: "LISTEN_FAILED",
  });
  expect(bind).toHaveBeenCalledTimes(attempts);
});
