import { expect, test } from "vitest";
import { joinTokenText } from "../../../src/identity/core/token-text.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

const ANY = "127.0.0.1:0";

test.each([
  ["an agent", "agent", []],
  ["an agent with a command", "agent", ["--", "echo", "started"]],
  [
    "a machine agent",
    "agent",
    ["--config-text", "programs: [{ service: web, listen: '127.0.0.1:15002' }]"],
  ],
  ["a gateway", "gateway", ["--route=edge", `--http=${ANY}`]],
  ["a replica", "server", ["--nats=127.0.0.1:1", `--listen=${ANY}`]],
])("SIGTERM stops %s that is still waiting to join the cluster", async (_, program, flags) => {
  const addresses = [`127.0.0.1:${await freePort()}`];
  const token = joinTokenText({
    id: "a".repeat(10),
    secret: "s".repeat(32),
    pin: "p".repeat(43),
    addresses,
  });
  const weir = new WeirProcess([program, "--join", token, "--state-dir=state", ...flags], {
    cwd: scratchFolder(),
  });
  await weir.line(/cannot join yet/);
  expect(await weir.end("SIGTERM")).toBe(flags.some((flag) => flag === "--") ? 143 : 0);
  expect(weir.stderr).toContain("stopped during start-up");
  expect(weir.stdout).toBe("");
});
