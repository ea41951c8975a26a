import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { PATIENCE } from "../../e2e/closed/callers.ts";
import { prepareMachine } from "../../e2e/closed/machine.ts";
import { CONTROL_PLANE } from "../../e2e/docker/hosts.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

const mayChangeNetworks =
  spawnSync("unshare", ["-n", "nft", "add", "table", "inet", "t"]).status === 0;

const APPLICATION = `"${process.execPath}" "${join(import.meta.dirname, "../../e2e/closed/application.mjs")}"`;

async function aMesh() {
  const { callers, destination } = await prepareMachine();
  await callers.run("weir init --state-dir server --identity operator");
  await callers
    .start(
      `unset WEIR_IDENTITY; exec weir server --state-dir server --listen 0.0.0.0:7400 --advertise ${CONTROL_PLANE}`,
    )
    .line(/gRPC API/, PATIENCE);
  const token = await waitUntil(
    "a token",
    () => callers.run("weir token create --service orders --uses 9"),
    PATIENCE,
  );
  return {
    callers,
    destination,
    async weir(line: string) {
      const command = callers.start(`weir ${line}`);
      return { code: await command.exited, out: command.stdout };
    },
    async serve(flags: string, host = "::", within = "") {
      const agent = destination.start(
        `unset WEIR_IDENTITY WEIR_SERVER; WEIR_JOIN=${token} exec ${within} weir agent --service orders --instance o-1 --port 8080 --state-dir orders --drain-deadline 0s ${flags} -- ${APPLICATION} ${host} 2>&1`,
      );
      await agent.line(/is up/, PATIENCE);
      await waitUntil(
        "the instance is healthy",
        () => callers.run("weir endpoints orders --wait 1"),
        PATIENCE,
      );
      return agent;
    },
    isOpen: async () => (await callers.start("curl -sf -m 5 http://10.86.0.1:8080/").exited) === 0,
  };
}

const apply = (spec: string) =>
  `apply --wait -f - <<<'{ kind: Access, name: orders, spec: ${spec} }'`;

test.runIf(mayChangeNetworks)(
  "the commands name an open port and fail, unless it is on loopback or declared firewalled",
  async () => {
    const mesh = await aMesh();
    let agent = await mesh.serve("");
    const named = { code: 1, out: expect.stringMatching(/default\/orders o-1: .* at \[::\]:8080/) };
    expect(await mesh.weir("security")).toEqual(named);
    expect((await mesh.weir("security")).out).not.toContain("the mesh is strict");
    expect(await mesh.weir(apply("{ allow: [] }"))).toEqual(named);
    expect(await mesh.weir(apply("{ mode: permissive, allow: [], audit: true }"))).toMatchObject({
      code: 0,
    });
    expect(await mesh.weir("security")).toEqual({ code: 0, out: "the mesh is strict\n" });
    expect(await mesh.destination.run("nft list ruleset")).toBe("");

    await agent.end();
    agent = await mesh.serve("--direct-access firewalled");
    expect(await mesh.weir(apply("{ allow: [] }"))).toEqual({
      code: 0,
      out: expect.stringContaining("cannot verify the firewall"),
    });
    await agent.end();
    await mesh.serve("", "127.0.0.1");
    expect(await mesh.weir("security")).toEqual({ code: 0, out: "the mesh is strict\n" });

    await mesh.callers.run("weir register orders 10.86.0.2:9 --once");
    expect(await mesh.weir("security")).toEqual({
      code: 1,
      out: expect.stringContaining("behind no agent"),
    });
  },
);

test.runIf(mayChangeNetworks)(
  "an unprivileged agent has its port closed exactly while its service refuses callers",
  async () => {
    const mesh = await aMesh();
    await mesh.weir("security permissive");
    // This loop stands for the units weir-ports@.path and weir-ports@.service.
    mesh.destination.start(
      'while sleep 0.1; do now=$(stat -c %i%y ports || true); [ "$now" = "$seen" ] || weir close-ports ports; seen=$now; done',
    );
    const agent = await mesh.serve(
      "--closed-ports-file ports",
      "::",
      "setpriv --bounding-set=-net_admin",
    );
    expect(await mesh.isOpen()).toBe(true);
    expect([(await mesh.weir(apply("{ allow: [] }"))).code, await mesh.isOpen()]).toEqual([
      0,
      false,
    ]);
    await mesh.weir(apply("{}"));
    await waitUntil("the port opens", mesh.isOpen, PATIENCE);
    expect([(await mesh.weir("security strict")).code, await mesh.isOpen()]).toEqual([0, false]);

    await agent.end();
    expect(agent.stdout).toMatch(/stay closed.*nft delete table inet weir_ports_/);
    expect(await mesh.destination.run("nft list ruleset")).toContain("dport 8080 reject");
    await mesh.destination.run("rm ports; weir close-ports ports");
    expect(await mesh.destination.run("nft list ruleset")).toBe("");
  },
);

test("weir close-ports refuses another file without quoting it", async () => {
  const cwd = scratchFolder();
  writeFileSync(join(cwd, "shadow"), "root:secret");
  const weir = new WeirProcess(["close-ports", "shadow"], { cwd });
  expect(await weir.exited).not.toBe(0);
  expect(weir.stderr).toMatch(/shadow is not the --closed-ports-file of an agent/);
  expect(weir.stdout + weir.stderr).not.toContain("secret");
});

test.for([
  ["--direct-access=blocked", true],
  ["--closed-ports-file=ports", false],
] as const)("an agent that has not joined reports %s: %s", async ([flag, isReported]) => {
  const args = ["agent", "--server=127.0.0.1:1", "--listen=127.0.0.1:0", "--admin=127.0.0.1:0"];
  const agent = new WeirProcess([...args, "--state-dir=state", flag], { cwd: scratchFolder() });
  await agent.line(/is up/, PATIENCE);
  expect((agent.stdout + agent.stderr).includes("closes no port")).toBe(isReported);
});
