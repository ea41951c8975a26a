import { connect } from "node:net";
import { hostname } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { adminHostsSetting } from "../../../src/shared/config/admin-hosts-setting.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { startAdminPort } from "../../../src/shared/http/admin-listener.ts";
import { sendHttpRequest } from "../../../src/shared/http/http-request.ts";

const LIMITS = { timeoutMs: 30_000, maxBodyBytes: 1_000 };

async function anAdminPort(): Promise<string> {
  const pages = { "/": async () => ({ status: 200, body: "ok" }) };
  const names = { advertise: "server-1:7400", adminHosts: ["Ops.example", "*.mesh.example"] };
  const port = await startAdminPort("127.0.0.1:0", pages, { ...names, changes: pages });
  onTestFinished(() => port.stop());
  return port.address;
}

test.each([
  [hostname(), 200],
  ["server-1:7401", 200],
  ["OPS.example.:8443", 200],
  ["a.mesh.example", 200],
  ["[::1]:7401", 200],
  ["amesh.example", 403],
  ["server-1.other.example", 403],
  ["ops.example.other.example", 403],
])("a request for the host %s gets the status %i", async (host, status) => {
  const response = await sendHttpRequest(`http://${await anAdminPort()}/`, {
    ...LIMITS,
    headers: { host },
  });
  expect(response.status).toBe(status);
  expect(String(response.body)).toContain(
    status === 200 ? "ok" : `${host}: add the name to --admin-hosts`,
  );
});

test.each([
  ["https://ops.example", "same-origin", 200],
  ["http://localhost:8080", "same-origin", 200],
  ["http://ops.example:8080", undefined, 200],
  ["https://ops.example:8443", "same-site", 403],
  ["http://a.mesh.example", undefined, 403],
  ["http://192.0.2.1", undefined, 403],
  ["https://other.example", "same-origin", 403],
  ["null", undefined, 403],
])(
  "behind a proxy that replaces Host, a change from %s with Sec-Fetch-Site %s gets the status %i",
  async (origin, site, status) => {
    const headers = {
      origin,
      "content-type": "application/json",
      ...(site && { "sec-fetch-site": site }),
    };
    const response = await sendHttpRequest(`http://${await anAdminPort()}/`, {
      ...LIMITS,
      method: "POST",
      body: "{}",
      headers,
    });
    expect(response.status).toBe(status);
    expect(String(response.body)).toContain(status === 200 ? "ok" : "--admin-hosts");
  },
);

test("a health check without a Host header is served", async () => {
  const socket = connect(splitHostPort(await anAdminPort()));
  socket.write("GET / HTTP/1.0\r\n\r\n");
  expect((await socket.toArray()).join("")).toContain("200 OK");
});

test.each(["*", "https://ops.example", "ops.example:443"])("adminHosts rejects %s", (name) => {
  expect(() => adminHostsSetting.parse(name)).toThrow("without a scheme, port or path");
});
