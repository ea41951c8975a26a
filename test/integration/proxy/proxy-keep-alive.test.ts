import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { endpointAtPort, startProxy, startServer } from "../../support/proxy/proxy.ts";

test("an idle connection stays open slightly beyond the advertised keep-alive timeout, and is then closed", async () => {
  const server = await startServer((_request, response) => response.end());
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const proxy = await startProxy([endpointAtPort("orders-0", server.port)]);
  onTestFinished(async () => {
    vi.useRealTimers();
    await proxy.stop();
    await server.stop();
  });
  const socket = connect(proxy.port, "127.0.0.1");
  const closed = once(socket, "close");
  const ask = async () => {
    socket.write("GET / HTTP/1.1\r\nhost: orders.weir\r\n\r\n");
    return String(await Promise.race([once(socket, "data"), closed]));
  };
  const toldSeconds = Number(/keep-alive: timeout=(\d+)/.exec(await ask())?.[1]);
  vi.advanceTimersByTime((toldSeconds + 5) * 1_000);
  expect(await ask()).toMatch(/^HTTP\/1.1 200/);
  vi.advanceTimersByTime((toldSeconds + 15) * 1_000);
  await closed;
});
