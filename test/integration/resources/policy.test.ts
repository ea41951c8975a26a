import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openFileStore } from "../../../src/apps/control-plane/resources/io/file-store.ts";
import {
  DiscoveryServiceClient,
  type ResolveResponse,
} from "../../../src/gen/weir/v1/discovery.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { resourceKey } from "../../../src/shared/core/resource.ts";
import { connectTestClient } from "../../support/control-plane/grpc-test-server.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { aTerminal } from "../../support/programs/commands.ts";

/** Sets up a terminal that runs real `weir` processes, including a server that can be restarted. */
function stage() {
  const terminal = aTerminal();
  return {
    folder: terminal.folder,
    server: () => terminal.address,
    start: terminal.server,
    async run(...args: string[]) {
      const child = terminal.start(...args);
      return { exit: await child.exited, weir: child };
    },
  };
}

test("a policy can be rolled back to an earlier revision after a server restart", async () => {
  const { folder, start, run } = stage();
  const server = await start("--state-dir", "state");
  writeFileSync(join(folder, "p.yaml"), "service: orders\nbalancing: random\n");
  expect((await run("policy", "apply", "-f", "p.yaml")).exit).toBe(0);
  const got = await run("policy", "get", "orders", "-o", "json");
  const first = JSON.parse(got.weir.stdout);
  expect(first).toMatchObject({ service: "orders", balancing: "random", revision: 1 });

  writeFileSync(join(folder, "p.yaml"), "service: orders\nbalancing: peak_ewma\n");
  expect((await run("policy", "apply", "-f", "p.yaml", "--etag", first.etag)).exit).toBe(0);
  const late = await run("policy", "apply", "-f", "p.yaml", "--etag", first.etag);
  // The stale etag is rejected even though the stored policy already has the requested content.
  expect(late.exit).toBe(6);
  expect(late.weir.stderr).toContain("ETAG_MISMATCH");

  await server.end("SIGTERM");
  await start("--state-dir", "state");
  expect((await run("policy", "rollback", "orders", "1")).exit).toBe(0);
  const history = await run("policy", "history", "orders", "-o", "json");
  expect(JSON.parse(history.weir.stdout).revisions).toMatchObject([
    { revision: 3, balancing: "random" },
    { revision: 2, balancing: "peak_ewma" },
    { revision: 1, balancing: "random" },
  ]);
  expect((await run("policy", "delete", "orders")).exit).toBe(0);
  expect((await run("policy", "get", "orders")).exit).toBe(3);
});

test("a policy imported into another server is served to the service's clients", async () => {
  const { folder, server, start, run } = stage();
  const first = await start("--state-dir", "one");
  writeFileSync(join(folder, "p.yaml"), "service: orders\nbalancing: source_hash\n");
  await run("policy", "apply", "-f", "p.yaml");
  await first.end("SIGTERM");

  await start();
  const imported = await run("policy", "import", "one/policies");
  expect(imported.weir.stdout).toContain("imported 1 policy");
  expect(imported.weir.stderr).toContain("--state-dir");
  expect((await run("register", "orders", "127.0.0.1:8081", "--once")).exit).toBe(0);
  const client = connectTestClient(DiscoveryServiceClient, server());
  const resolved = await new Promise<ResolveResponse>((resolve, reject) => {
    const request = { namespace: "", service: "orders", metadata: new Map() };
    client.resolve(request, (error, response) => (error ? reject(error) : resolve(response)));
  });
  expect(resolved.service?.defaults?.policy).toBe("source_hash");
});

test("a stored Route that opens a guarded path can be imported, although `weir apply` refuses it", async () => {
  const { folder, start, run } = stage();
  const rules = [
    { name: "office", matches: [{ path: { prefix: "/admin" } }], networks: { allow: [] } },
    { name: "shop", matches: [{ host: "shop.test" }] },
  ];
  const store = openFileStore(join(folder, "one/policies"), new FakeClock());
  const key = resourceKey("Route", serviceKey("default", "edge"));
  const spec = JSON.stringify({ rules });
  await store.write({ key, spec, expected: "", changedBy: "ann", changeId: "1" });
  await store.close();
  await start("--state-dir", "two");
  writeFileSync(
    join(folder, "r.json"),
    JSON.stringify({ kind: "Route", name: "edge", spec: { rules } }),
  );
  const refused = await run("apply", "-f", "r.json");
  expect(refused.weir.stderr).toContain("rule shop takes requests from rule office");
  expect((await run("policy", "import", "one/policies")).weir.stdout).toContain("imported 1");
});

test("--namespace refuses a file that names another namespace, and nothing changes", async () => {
  const { folder, start, run } = stage();
  await start();
  const write = (name: string, content: object): void =>
    writeFileSync(join(folder, name), JSON.stringify(content));
  const policy = (namespace: string | undefined, balancing: string): object => ({
    kind: "Policy",
    name: "orders",
    namespace,
    spec: { balancing },
  });
  write("both.json", [policy("default", "random"), policy("staging", "random")]);
  expect((await run("apply", "-f", "both.json")).exit).toBe(0);
  write("copy.json", [policy(undefined, "peak_ewma"), policy("default", "peak_ewma")]);
  write("short.json", { service: "orders", namespace: "default", balancing: "peak_ewma" });
  const refused = await Promise.all([
    ...["apply", "diff", "delete"].map((verb) => run(verb, "-n", "staging", "-f", "copy.json")),
    run("policy", "apply", "-n", "staging", "-f", "short.json"),
  ]);
  for (const { exit, weir } of refused)
    expect([exit, weir.stderr]).toEqual([
      2,
      expect.stringMatching(/"default".*--namespace staging/),
    ]);
  expect((await run("diff", "-f", "both.json")).exit).toBe(0);
  expect((await run("policy", "apply", "-n", "default", "-f", "short.json")).exit).toBe(0);
  write("own.json", policy("staging", "peak_ewma"));
  expect((await run("apply", "-n", "staging", "-f", "own.json")).exit).toBe(0);
});

test("a dry run changes nothing, and the error for an invalid policy names the field", async () => {
  const { folder, start, run } = stage();
  await start();
  writeFileSync(join(folder, "p.yaml"), "service: orders\nbalancing: random\n");
  expect((await run("policy", "apply", "-f", "p.yaml", "--dry-run")).exit).toBe(0);
  expect((await run("policy", "get", "orders")).exit).toBe(3);
  writeFileSync(
    join(folder, "p.yaml"),
    "service: orders\nbalancing: { policy: random, session: me }\n",
  );
  const wrong = await run("policy", "apply", "-f", "p.yaml");
  expect(wrong.exit).toBe(2);
  expect(wrong.weir.stderr).toContain('balancing.session: "me" is not cookie:NAME or header:NAME');
  const bad = await run("policy", "delete", "Bad_Name");
  expect(bad.exit).toBe(2);
  expect(bad.weir.stderr).toContain("service");
});
