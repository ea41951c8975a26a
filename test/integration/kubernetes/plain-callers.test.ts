import { once } from "node:events";
import { Agent, get } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { Http2Client } from "../../support/proxy/http2-programs.ts";
import { openInboundTo } from "../../support/proxy/inbound.ts";
import { startServer } from "../../support/proxy/proxy.ts";

test("a leaving pod asks its plain callers to reconnect, and still serves them", async () => {
  const { port } = await startServer((_, response) => response.end("served"));
  const identity = await (await testAuthority()).identity("orders");
  const listener = await openInboundTo(port, "http1", identity);
  const url = `http://${listener.address}`;
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const ask = async (): Promise<string> => {
    const [response] = await once(get(url, { agent }), "response");
    return `${await response.toArray()}, closes: ${response.headers.connection === "close"}`;
  };
  const http2 = new Http2Client({ url });
  await http2.ask();
  expect(await ask()).toBe("served, closes: false");

  const toldToGo = once(http2.session, "goaway");
  listener.drainPlainCallers?.();
  expect([await ask(), await ask()]).toEqual(["served, closes: true", "served, closes: true"]);
  await toldToGo;
});
