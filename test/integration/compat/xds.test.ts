import { join } from "node:path";
import { expect, test } from "vitest";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { registerEndpoint } from "../../support/mesh/mesh.ts";
import { aTerminal } from "../../support/programs/commands.ts";

/** A client script that prints the hex-encoded response of a gRPC health check, for each authority among its arguments. */
const CLIENT = `
  import { Client, credentials } from "@grpc/grpc-js";
  import { register } from "@grpc/grpc-js-xds";
  register();
  const same = (bytes) => bytes;
  const check = (authority) => new Promise((resolve) => {
    const options = { "grpc.enable_http_proxy": 0, "grpc.default_authority": authority };
    const client = new Client("xds:///orders", credentials.createInsecure(), options);
    client.makeUnaryRequest("/grpc.health.v1.Health/Check", same, same, Buffer.alloc(0), (error, bytes) =>
      resolve(error ? "code " + error.code : bytes.toString("hex")),
    );
  });
  const results = await Promise.all(process.argv.slice(1).map(check));
  process.stdout.write(results.join(), () => process.exit());`;

const ROUTE = `
kind: Route
name: orders
spec:
  rules:
    - { matches: [{ host: a.example }, { host: "*.b.example" }], backends: [{ subset: { tenant: absent } }] }
    - { matches: [{ host: moved.example }], redirect: { path: /new } }
`;

const UNAVAILABLE = "code 14";
const SERVING = "0801";

test("gRPC's own xDS client reaches a registered service with the generated bootstrap file, and follows rules by host", async () => {
  const terminal = aTerminal();
  await terminal.server();
  // The control plane is also the service, because it answers gRPC health checks.
  const port = Number(terminal.address.split(":").at(-1));
  await registerEndpoint(terminal.address, "orders-1", port, { protocol: "grpc" });
  terminal.write("bootstrap.json", (await terminal.run("xds bootstrap --id client")).out);
  terminal.write("route.yaml", ROUTE);
  await terminal.run("apply -f route.yaml");
  const results = {
    orders: SERVING,
    "other.example": SERVING,
    "a.example": UNAVAILABLE,
    "a.example:443": UNAVAILABLE,
    "x.b.example": UNAVAILABLE,
    "moved.example": UNAVAILABLE,
  };
  const args = ["--input-type=module", "-e", CLIENT, ...Object.keys(results)];
  const client = new RunningProcess(process.execPath, args, {
    cwd: repositoryFile("."),
    env: { GRPC_XDS_BOOTSTRAP: join(terminal.folder, "bootstrap.json") },
  });
  expect(await client.exited, client.stderr).toBe(0);
  expect(client.stdout).toBe(Object.values(results).join());
});

test("a single current server causes no warning about a bootstrap file's namespace [full]", async () => {
  const terminal = aTerminal();
  await terminal.server();
  expect((await terminal.run("xds bootstrap -n staging")).err).toBe("");
});
