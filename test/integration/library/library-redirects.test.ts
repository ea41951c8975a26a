import type { RequestListener } from "node:http";
import { interceptors, request } from "undici";
import { expect, test } from "vitest";
import { aServer } from "../../support/mesh/mesh.ts";
import {
  aMeshWithServices,
  type EchoedRequest,
  echoRequest,
} from "../../support/mesh/mesh-service.ts";

/** Responds to `/STATUS?to=LOCATION` with that redirect, and echoes all other requests. */
const moved: RequestListener = (request, response) => {
  const url = new URL(request.url ?? "", "http://moved.weir");
  const status = Number(url.pathname.slice(1));
  if (!(status > 0)) return echoRequest(request, response);
  const to = url.searchParams.get("to");
  request.resume().on("end", () => {
    response.writeHead(status, to === null ? {} : { location: to }).end("moved");
  });
};

const STATUSES = [301, 302, 303, 307, 308];
const SERVICES = { moved, other: echoRequest };

function from(status: number, to: string): string {
  return `http://moved.weir/${status}?to=${encodeURIComponent(to)}`;
}

test("mesh.fetch follows each redirect status to another service, with the method and body that the status requires", async () => {
  const mesh = await aMeshWithServices(SERVICES);
  const methods = { GET: "", HEAD: "", POST: "item", PUT: "item" };
  const arrived: Record<string, string> = {};
  for (const status of STATUSES) {
    for (const [method, body] of Object.entries(methods)) {
      const init = body === "" ? { method } : { method, body };
      const answer = await mesh.fetch(from(status, "http://other.weir/there?a=1"), init);
      expect([answer.status, answer.redirected, answer.url]).toEqual([
        ...[200, true, "http://other.weir/there?a=1"],
      ]);
      if (method === "HEAD") continue;
      const seen = (await answer.json()) as EchoedRequest;
      expect(seen.headers.host).toBe("other.weir");
      expect(seen.headers["content-type"] === undefined).toBe(seen.body === "");
      arrived[`${status} ${method}`] = `${seen.method} ${seen.body}`.trim();
    }
  }
  expect(arrived).toEqual({
    "301 GET": "GET",
    "301 POST": "GET",
    "301 PUT": "PUT item",
    "302 GET": "GET",
    "302 POST": "GET",
    "302 PUT": "PUT item",
    "303 GET": "GET",
    "303 POST": "GET",
    "303 PUT": "GET",
    "307 GET": "GET",
    "307 POST": "POST item",
    "307 PUT": "PUT item",
    "308 GET": "GET",
    "308 POST": "POST item",
    "308 PUT": "PUT item",
  });
});

test("mesh.fetch follows redirects out of the mesh and into it", async () => {
  const { port } = await aServer(moved);
  const mesh = await aMeshWithServices(SERVICES);
  const outside = `http://127.0.0.1:${port}`;
  const out = await mesh.fetch(from(302, `${outside}/there`), { headers: { authorization: "a" } });
  expect(out.url).toBe(`${outside}/there`);
  const { headers } = (await out.json()) as EchoedRequest;
  expect(headers.host).toBe(`127.0.0.1:${port}`);
  // The Authorization header must not be sent to another origin.
  expect(headers.authorization).toBeUndefined();
  const back = await mesh.fetch(`${outside}/307?to=http://other.weir/back`);
  expect(((await back.json()) as EchoedRequest).headers.host).toBe("other.weir");
});

test("a relative redirect stays on the same service, and a 3xx response without Location is returned as is", async () => {
  const mesh = await aMeshWithServices(SERVICES);
  const relative = await mesh.fetch(`${from(302, "../there?b")}#part`);
  expect(relative.url).toBe("http://moved.weir/there?b");
  expect(((await relative.json()) as EchoedRequest).url).toBe("/there?b");
  for (const status of [...STATUSES, 300, 304]) {
    const answer = await mesh.fetch(`http://moved.weir/${status}`);
    expect([answer.status, answer.redirected]).toEqual([status, false]);
  }
});

test("mesh.fetch supports the redirect modes manual and error", async () => {
  const mesh = await aMeshWithServices(SERVICES);
  for (const status of STATUSES) {
    const manual = await mesh.fetch(from(status, "/there"), { redirect: "manual" });
    expect([manual.status, manual.headers.get("location")]).toEqual([status, "/there"]);
    await expect(mesh.fetch(from(status, "/there"), { redirect: "error" })).rejects.toMatchObject({
      name: "TypeError",
      message: "fetch failed: unexpected redirect",
    });
  }
  expect(mesh.inFlight).toBe(0);
});

test("a redirect that cannot be followed fails with the reason", async () => {
  const mesh = await aMeshWithServices({
    ...SERVICES,
    circle: (_, response) => response.writeHead(302, { location: "/" }).end(),
  });
  const body = new Blob(["once"]).stream();
  const cases: readonly [string, RequestInit, object][] = [
    ["http://circle.weir/", {}, { message: "fetch failed: redirect count exceeded" }],
    [from(302, "http://nobody.weir/"), {}, { code: "NO_ENDPOINT" }],
    [from(302, "https://other.weir/"), {}, { code: "INVALID_ARGUMENT" }],
    [from(302, "ftp://other.weir/"), {}, { name: "TypeError" }],
    // A stream body cannot be sent a second time.
    [from(307, "/there"), { method: "POST", body, duplex: "half" }, { name: "TypeError" }],
  ];
  for (const [url, init, expected] of cases) {
    await expect(mesh.fetch(url, init), url).rejects.toMatchObject(expected);
  }
  expect(mesh.inFlight).toBe(0);
});

test("undici's own redirects work with the dispatcher", async () => {
  const mesh = await aMeshWithServices(SERVICES);
  const dispatcher = mesh.dispatcher.compose(interceptors.redirect({ maxRedirections: 2 }));
  const options = { dispatcher, method: "POST", body: "item" } as const;
  const answer = await request(from(307, "http://other.weir/there"), options);
  const seen = (await answer.body.json()) as EchoedRequest;
  expect(seen).toMatchObject({ method: "POST", url: "/there", body: "item" });
  expect(seen.headers.host).toBe("other.weir");
});
