import { once } from "node:events";
import { connect, createServer } from "node:http2";
import { request } from "undici";
import { expect, onTestFinished, test } from "vitest";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

/** Starts an agent with sticky sessions in front of instances that respond with their ids. */
async function withSessions(
  session: string,
  ids = ["a", "b", "c"],
  protocol: "http1" | "http2" = "http1",
) {
  const endpoints = await Promise.all(
    ids.map(async (id) => {
      const port = protocol === "http1" ? await server(id) : await http2Server(id);
      return endpointAtPort(id, port, undefined, protocol);
    }),
  );
  const proxy = await startProxy(endpoints, { settings: { policy: "round_robin", session } });
  return { proxy, endpoints };
}

async function server(id: string): Promise<number> {
  const { port } = await startServer((_incoming, response) => response.end(id));
  return port;
}

async function http2Server(id: string): Promise<number> {
  const server = createServer((_incoming, response) => response.end(id));
  return (await serveLocally(server)).port;
}

async function ask(proxy: TestProxy, headers: Record<string, string> = {}) {
  const answer = await request(proxy.url, { headers: { host: "orders.weir", ...headers } });
  const cookie = answer.headers["set-cookie"];
  return { id: await answer.body.text(), cookie, headers: answer.headers };
}

/** Checks the Set-Cookie headers, and returns the Cookie header that a browser would send back. */
function pairOf(cookie: unknown): string {
  const [shared = "", own] = cookie as string[];
  expect(shared).toMatch(/^cart=[\w-]{16}; Path=\/; HttpOnly$/);
  expect(own).toBe(shared.replace("cart=", "cart.default.orders="));
  return [shared, own].map((line) => line?.split(";", 1)[0]).join("; ");
}

async function answersTo(proxy: TestProxy, headers: Record<string, string>, count = 10) {
  const ids = new Set<string>();
  for (let i = 0; i < count; i++) ids.add((await ask(proxy, headers)).id);
  return [...ids];
}

test("a client with the session cookie stays on the instance that served its first request", async () => {
  const { proxy } = await withSessions("cookie:cart");
  const first = await ask(proxy);
  const cookie = `theme=dark; ${pairOf(first.cookie)}`;
  expect(await answersTo(proxy, { cookie })).toEqual([first.id]);
  expect((await ask(proxy, { cookie })).cookie).toBeUndefined();
  expect(await answersTo(proxy, {})).toHaveLength(3);
});

test("a session can be carried in a header instead of a cookie", async () => {
  const { proxy } = await withSessions("header:X-Home");
  const first = await ask(proxy);
  const home = String(first.headers["x-home"]);
  expect(await answersTo(proxy, { "x-home": home })).toEqual([first.id]);
});

test("an invalid session cookie is treated as absent", async () => {
  const { proxy } = await withSessions("cookie:cart");
  for (const value of ["a", "AAAAAAAAAAAAAAAA", "", "__proto__", "%00"]) {
    const answer = await ask(proxy, { cookie: `cart=${value}` });
    pairOf(answer.cookie);
  }
});

test("a session cookie keeps selecting the same instance at another agent", async () => {
  const { proxy, endpoints } = await withSessions("cookie:cart");
  const first = await ask(proxy);
  const cookie = pairOf(first.cookie);
  const other = await startProxy(endpoints, {
    settings: { policy: "round_robin", session: "cookie:cart" },
  });
  expect(await answersTo(other, { cookie })).toEqual([first.id]);
  proxy.service.update(endpoints.map(restarted));
  expect(await answersTo(proxy, { cookie })).toEqual([first.id]);
});

test("a sticky session stays on an instance whose weight is 0", async () => {
  const { proxy, endpoints } = await withSessions("cookie:cart");
  const first = await ask(proxy);
  const cookie = pairOf(first.cookie);
  const own = (endpoint: Endpoint) => endpoint.id === first.id;
  proxy.service.update(endpoints.map((one) => (own(one) ? { ...one, weight: 0 } : one)));
  expect(await answersTo(proxy, { cookie })).toEqual([first.id]);
  proxy.service.update(endpoints.filter((one) => !own(one)));
  const second = await ask(proxy, { cookie });
  expect(second.id).not.toBe(first.id);
  expect(await answersTo(proxy, { cookie: pairOf(second.cookie) })).toEqual([second.id]);
});

test("a session moves when its instance refuses connections", async () => {
  const { port, stop } = await startServer((_incoming, response) => response.end("gone"));
  const gone = endpointAtPort("gone", port);
  const { proxy, endpoints } = await withSessions("cookie:cart", ["a"]);
  proxy.service.update([gone]);
  const cookie = pairOf((await ask(proxy)).cookie);
  await stop();
  proxy.service.update([gone, ...endpoints]);
  const moved = await ask(proxy, { cookie });
  expect(moved.id).toBe("a");
  expect(await answersTo(proxy, { cookie: pairOf(moved.cookie) })).toEqual(["a"]);
});

test.each(["http1", "http2"] as const)(
  "HTTP/2 clients get a session cookie from %s instances",
  async (protocol) => {
    const { proxy } = await withSessions("cookie:cart", ["a", "b", "c"], protocol);
    const client = connect(proxy.url);
    onTestFinished(() => client.close());
    const askOver2 = async (headers: Record<string, string>) => {
      const stream = client.request({ ":path": "/", ":authority": "orders.weir", ...headers });
      const [head] = await once(stream, "response");
      let id = "";
      for await (const part of stream) id += part;
      return { id, cookie: head["set-cookie"] };
    };
    const first = await askOver2({});
    const cookie = pairOf(first.cookie);
    for (let i = 0; i < 5; i++)
      expect(await askOver2({ cookie })).toEqual({ id: first.id, cookie: undefined });
  },
);

function restarted(endpoint: Endpoint): Endpoint {
  return {
    ...endpoint,
    registrationId: `${endpoint.registrationId}-2` as typeof endpoint.registrationId,
  };
}
