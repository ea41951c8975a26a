import { expect, test } from "vitest";
import { serverConfigFrom } from "./config.ts";

const NATS = "nats://127.0.0.1:4222";

test.each<[Record<string, unknown>, string | undefined]>([
  [{}, ".weir/server"],
  [{ listen: "0.0.0.0:7400", insecure: true }, ".weir/server"],
  [{ listen: "192.0.2.1:7400", insecure: true, replicaId: "renamed" }, ".weir/server"],
  [{ listen: "127.0.0.1:7500" }, ".weir/server-7500"],
  [{ listen: "127.0.0.2:7400" }, ".weir/server-127.0.0.2-7400"],
  [{ cluster: "staging" }, ".weir/server_staging"],
  [{ nats: NATS, replicaId: "a" }, ".weir/server@a"],
  [{ nats: NATS, replicaId: "a", cluster: "eu", listen: "[::1]:7410" }, ".weir/server-7410_eu@a"],
  [{ listen: "127.0.0.1:0" }, undefined],
  [{ listen: "127.0.0.1:0", stateDir: "own" }, "own"],
  [{ stateDir: "none" }, undefined],
  [{ stateDir: "./none" }, "./none"],
])("a server with %j keeps its state in %s", (flags, stateDir) => {
  expect(serverConfigFrom({ flags, env: {} }).settings.stateDir).toBe(stateDir);
});

test("a replica that runs its own NATS server finds .weir/server on any port", () => {
  const member = { replicaId: "a", address: "127.0.0.1:7500", cluster: "prod" };
  const { settings } = serverConfigFrom(
    { flags: {}, env: {} },
    () => true,
    (stateDir) => (stateDir === ".weir/server" ? member : undefined),
  );
  expect(settings).toMatchObject({ listen: "127.0.0.1:7500", stateDir: ".weir/server" });
});
