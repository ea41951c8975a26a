import { request } from "undici";
import { describe, expect, onTestFinished, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { createSessionSigner } from "../../../src/shared/tls/session-signer.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";

const POLICY = "round_robin?session=cookie:home";

type Send = (service: string, cookie: string) => Promise<{ body: string; cookies: string[] }>;

async function viaUndici(...args: Parameters<typeof request>) {
  const { body, headers } = await request(...args);
  return { body: await body.text(), cookies: [headers["set-cookie"] ?? []].flat() };
}

const WAYS: Record<string, (controlPlane: string) => Promise<Send>> = {
  async "an agent with path routes"(controlPlane) {
    const flags = {
      controlPlane,
      listen: "127.0.0.1:0",
      admin: "127.0.0.1:0",
      stateDir: scratchFolder(),
    };
    const routes = ["shop", "cart"].map((service) => ({ pathPrefix: `/${service}`, service }));
    const fileText = JSON.stringify({ policy: POLICY, routes });
    const agent = await runAgent(agentConfigFrom({ flags, env: {}, fileText }), "test");
    onTestFinished(() => agent.stop());
    return (service, cookie) =>
      viaUndici(`http://${agent.listenAddress}/${service}`, { headers: { cookie } });
  },
  async "mesh.fetch"(controlPlane) {
    const mesh = await aMesh(controlPlane, { policy: POLICY });
    return async (service, cookie) => {
      const response = await mesh.fetch(`http://${service}.weir/`, { headers: { cookie } });
      return { body: await response.text(), cookies: response.headers.getSetCookie() };
    };
  },
  async "mesh.dispatcher"(controlPlane) {
    const { dispatcher } = await aMesh(controlPlane, { policy: POLICY });
    return (service, cookie) =>
      viaUndici(`http://${service}.weir/`, { dispatcher, headers: { cookie } });
  },
};

/** Returns the session token that agents store in the cookie that all services share. */
const tokenOf = (id: string) => createSessionSigner(undefined)(`default/${id.slice(0, 4)}/${id}`);

describe.each(Object.entries(WAYS))("session cookies through %s", (_way, open) => {
  async function aBrowser() {
    const { address } = await aControlPlaneServer();
    for (const id of ["shop-1", "shop-2", "cart-1", "cart-2"]) {
      const { port } = await aServer((_, response) =>
        response.setHeader("set-cookie", "own=1").end(id),
      );
      await registerEndpoint(address, id, port, { service: id.slice(0, 4) });
    }
    const send = await open(address);
    const known = new Set<string>();
    await waitUntil("all instances are known", async () => {
      for (const service of ["shop", "cart"]) known.add((await send(service, "")).body);
      return ["shop-1", "shop-2", "cart-1", "cart-2"].every((id) => known.has(id));
    });
    const jar = new Map<string, string>();
    const visit = async (service: string) => {
      const { body, cookies } = await send(
        service,
        [...jar].map((pair) => pair.join("=")).join("; "),
      );
      for (const line of cookies) jar.set(...(line.split(/[=;]/, 2) as [string, string]));
      return body;
    };
    const reached = async (...services: string[]) => {
      const ids = new Set<string>();
      for (let i = 0; i < 4; i++) for (const service of services) ids.add(await visit(service));
      return [...ids];
    };
    return { jar, visit, reached };
  }

  test("two services with the same cookie name keep their sessions, even if both sessions start concurrently", async () => {
    const { jar, visit, reached } = await aBrowser();
    const homes = await Promise.all([visit("shop"), visit("cart")]);
    expect(await reached("shop", "cart")).toEqual(homes);
    expect(jar.get("own")).toBe("1");
  });

  test("an agent also sets and honours the cookie that all services share", async () => {
    const { jar, visit, reached } = await aBrowser();
    const first = await visit("shop");
    expect(jar.get("home")).toBe(tokenOf(first));
    const other = first === "shop-1" ? "shop-2" : "shop-1";
    jar.set("home", tokenOf(other));
    expect(await reached("shop", "cart")).toEqual([other, expect.stringMatching(/^cart/)]);
  });
});
