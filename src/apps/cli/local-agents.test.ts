import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";
import { FakeControlPlaneApi } from "../../../test/support/cli/fake-control-plane-api.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
  cli.api.failure = new MeshError("UNREACHABLE", "nothing answers", {
    info: { address: "127.0.0.1:7400" },
  });
  cli.others.set("cp:7400", new FakeControlPlaneApi());
});

function agentAt(admin: string, address: string, isConnected = true): void {
  const body = JSON.stringify({ controlPlane: { isConnected, address } });
  cli.probe.ports.set(admin, "http1");
  cli.probe.pages.set(`${admin}/endpoints?service=-`, { status: 200, body });
  if (admin !== "127.0.0.1:15000") cli.probe.agents = [...cli.probe.agents, admin];
}

test("a read-only command uses the control plane of a connected local agent, and prints its address", async () => {
  agentAt("127.0.0.1:15000", "gone:7400", false);
  agentAt("127.0.0.1:40000", "cp:7400");
  expect(await cli.run("services")).toBe(0);
  expect(cli.connected).toEqual(["cp:7400"]);
  expect(cli.said).toContain("using cp:7400, the control plane of the agent at 127.0.0.1:40000\n");
});

test("a command that changes state suggests the local agent's control plane, but does not use it", async () => {
  agentAt("127.0.0.1:15000", "cp:7400");
  expect(await cli.run("evict orders o-1")).toBe(4);
  expect(cli.connected).toEqual(["127.0.0.1:7400"]);
  expect(cli.said).toContain("to use it, add --server cp:7400\n");
});

test("`weir drain` connects to the control plane of the local agent that registered the instance", async () => {
  const register = (admin: string, key: string) =>
    cli.probe.pages.set(`${admin}/instances`, {
      status: 200,
      body: JSON.stringify({ instances: [{ key }] }),
    });
  agentAt("127.0.0.1:15000", "other:7400");
  register("127.0.0.1:15000", "default/orders/o-2");
  agentAt("127.0.0.1:40000", "cp:7400");
  register("127.0.0.1:40000", "default/orders/o-1");
  await cli.run("drain orders o-1");
  await cli.run("undrain orders o-1");
  expect(await cli.run("drain orders o-3")).toBe(4);
  expect(cli.said).toContain("no agent on this machine registers default/orders/o-3");
  expect(cli.connected).toEqual(["cp:7400", "cp:7400", "127.0.0.1:7400"]);

  register("127.0.0.1:15000", "default/orders/o-1");
  expect(await cli.run("drain orders o-1")).toBe(2);
  expect(cli.said).toContain("different control planes (other:7400, cp:7400)");
});

test.each<[string, string, () => unknown]>([
  ["it is named by a flag", "services --server 127.0.0.1:7400", () => undefined],
  ["it is named by a variable", "services", () => (cli.env["WEIR_SERVER"] = "127.0.0.1:7400")],
  ["something listens there", "services", () => cli.probe.ports.set("127.0.0.1:7400", "silent")],
  ["any public certificate would do", "services --ca system", () => undefined],
  ["its own health is asked for", "health", () => undefined],
  ["the agent names no address", "services", () => agentAt("127.0.0.1:15000", "\u001b[2J")],
])("a command uses the default control plane address when %s", async (_, line, prepare) => {
  agentAt("127.0.0.1:15000", "cp:7400");
  prepare();
  expect(await cli.run(line)).toBe(4);
  expect(cli.connected).toEqual(["127.0.0.1:7400"]);
});

test("with several local agents, `weir check` examines one and lists the others as not checked", async () => {
  agentAt("127.0.0.1:40000", "cp:7400");
  agentAt("127.0.0.1:40002", "cp:7400");
  await cli.run("check");
  expect(cli.out).toContain("control plane  cp:7400: replica one");
  expect(cli.out).toContain(
    "other agents   127.0.0.1:40002: not checked; select an agent with --agent",
  );
});
