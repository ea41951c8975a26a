import { chromium } from "playwright-core";
import { bearerHeader } from "../../support/identity/token-issuer.ts";
import { startServer } from "../../support/proxy/proxy.ts";
import { findChromium } from "../../support/third-party/chromium.ts";
import type { AccessTestSite } from "./entry-checks-site.ts";

interface Init {
  readonly method?: string;
  readonly headers?: Record<string, string>;
  readonly credentials?: "include";
  readonly body?: string;
}

/** Runs in the browser. Returns the status and the header names that CORS exposes, or `blocked`. */
async function fetchInBrowser([url, init]: readonly [string, Init]): Promise<string> {
  const response = await fetch(url, init).catch(() => undefined);
  if (response === undefined) return "blocked";
  const visible = ["x-total", "x-secret"].filter((name) => response.headers.has(name));
  return [response.status, ...visible].join(" ");
}

/** Tests the gateway's CORS handling in Chromium. @param guarded a route rule that requires `token` */
export async function checkCorsInBrowser(
  site: AccessTestSite,
  guarded: object,
  token: string,
): Promise<void> {
  const executablePath = findChromium();
  if (executablePath === undefined)
    throw new Error("Chromium is missing; try: apt-get install chromium");
  const blank = () => startServer((_, response) => response.end("<!doctype html>"));
  const [own, foreign] = [
    `http://127.0.0.1:${(await blank()).port}`,
    `http://127.0.0.1:${(await blank()).port}`,
  ];
  const cors = {
    allowOrigins: [own],
    allowMethods: ["PUT"],
    allowHeaders: ["authorization"],
    exposeHeaders: ["x-total"],
    allowCredentials: true,
  };
  const open = { allowOrigins: ["*"], allowMethods: ["*"], allowHeaders: ["*"] };
  const at = (prefix: string) => ({
    matches: [{ path: { prefix } }],
    backends: [{ service: "shop" }],
  });
  await site.apply({
    rules: [
      { ...at("/api"), ...guarded, cors, maxBody: 10 },
      { ...at("/open"), cors: open },
      at("/plain"),
    ],
  });
  const headers = bearerHeader(token);
  const put = { method: "PUT", headers, credentials: "include" } as const;
  const cases: readonly (readonly [what: string, page: string, path: string, Init, string])[] = [
    ["a PUT with a token and cookies", own, "/api/1", put, "200 x-total"],
    ["a refusal for no token", own, "/api/2", {}, "401"],
    ["a refusal of a long body", own, "/api/3", { ...put, body: "x".repeat(11) }, "413"],
    ["a method that is not listed", own, "/api/4", { method: "DELETE", headers }, "blocked"],
    ["a header that is not listed", own, "/api/5", { headers: { ...headers, a: "1" } }, "blocked"],
    ["a PUT of another page", foreign, "/api/6", put, "blocked"],
    ["a rule for all pages", foreign, "/open/7", { method: "DELETE", headers }, "200"],
    ["the same with cookies", foreign, "/open/8", put, "blocked"],
    ["a rule without CORS", own, "/plain/9", {}, "blocked"],
  ];
  const browser = await chromium.launch({ executablePath });
  try {
    const page = await browser.newPage();
    for (const [what, origin, path, init, expected] of cases) {
      await page.goto(origin);
      const got = await page.evaluate(fetchInBrowser, [
        `http://${site.gateway.address}${path}`,
        init,
      ] as const);
      site.check(`CORS: ${what}`, got, expected);
    }
  } finally {
    await browser.close();
  }
  site.check("CORS: no preflight, and nothing that one forbids, reaches the shop", site.reached, [
    "PUT /api/1",
    "DELETE /open/7",
    "GET /plain/9",
  ]);
}
