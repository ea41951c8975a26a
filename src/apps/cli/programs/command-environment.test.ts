import { expect, test } from "vitest";
import { commandEnvironment } from "./command-environment.ts";

const agent = { listenAddress: "127.0.0.1:15001", adminAddress: "127.0.0.1:15000", isTls: false };
const url = "http://127.0.0.1:15001";

test("a command gets its agent as http_proxy, except for this machine and the metadata service of its cloud", () => {
  const env = commandEnvironment({ PATH: "/bin", no_proxy: "db.internal" }, agent, false);
  expect(env).toMatchObject({ PATH: "/bin", WEIR_AGENT: url, http_proxy: url });
  expect(env["no_proxy"]).toBe(
    "db.internal,localhost,127.0.0.1,::1,169.254.169.254,metadata.google.internal",
  );
  expect(env["NO_PROXY"]).toBe(env["no_proxy"]);
});

test.each([
  { why: "it has a proxy of its own", env: { HTTP_PROXY: "http://proxy:3128" } },
  { why: "an empty http_proxy disables it", env: { http_proxy: "" } },
  { why: "the agent asks for a token", needsToken: true },
  { why: "the agent speaks TLS", isTls: true },
])(
  "a command's http_proxy stays as it is when $why",
  ({ env = {}, needsToken = false, isTls = false }) => {
    const WEIR_AGENT = isTls ? url.replace("http", "https") : url;
    expect(commandEnvironment(env, { ...agent, isTls }, needsToken)).toEqual({
      ...env,
      WEIR_AGENT,
    });
  },
);

test("an agent that listens on all addresses is reached on loopback", () => {
  const everywhere = { ...agent, listenAddress: "0.0.0.0:15001" };
  expect(commandEnvironment({}, everywhere, false)).toMatchObject({ http_proxy: url });
});
