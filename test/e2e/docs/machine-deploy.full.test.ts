import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { WEIR_BUNDLE_PATH, WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

test("the manual's deploy procedure replaces a service's version without a failed request", async () => {
  const recipe = markedCodeBlocksIn("docs/tasks/machine.md", "deploy");
  const [cluster, cwd, port] = [await startSecureCluster(), scratchFolder(), await freePort()];
  const [v1, v2] = [
    await aServer((_, response) => response.end("v1")),
    await aServer((_, response) => response.end("v2")),
  ];
  const token = await cluster.token("service", ["default/web"]);
  const both =
    `controlPlane: ${cluster.address}\njoin: ${token}\nadmin: 127.0.0.1:0\nstateDir: state\n${recipe.get("both")}`
      .replace(":15001", `:${port}`)
      .replace("port: 8080", `port: ${v1.port}`)
      .replace("port: 8081", `port: ${v2.port}`);
  const write = (text: string) => writeFileSync(join(cwd, "agent.yaml"), text);
  write(both.replace(/.*web-v2.*\n/, ""));
  const agent = new WeirProcess(["agent", "--config", "agent.yaml"], { cwd });
  const call = () =>
    sendRequestTo({ port }, { method: "POST", headers: { host: "web.weir" } }).then(
      ({ body }) => body,
      String,
    );
  await waitUntil(async () => expect(await call()).toBe("v1"));
  const load = new LoadLoop({ pauseMs: 0 }, call);

  write(both);
  const commands = [
    `systemctl() { kill -HUP ${agent.child.pid}; }`,
    `weir() { "${process.execPath}" "${WEIR_BUNDLE_PATH}" "$@" --server ${cluster.address} --identity state/identity; }`,
    recipe.get("switch"),
  ];
  const stdout = await runCommand("sh", ["-ec", commands.join("\n")], { cwd });
  expect(stdout).toContain("SAFE");
  v1.server.close();
  v1.server.closeAllConnections();
  write(both.replace(/.*web-v1.*\n/, ""));
  agent.child.kill("SIGHUP");
  await waitUntil(() =>
    expect(agent.stderr.match(/SIGHUP: reloaded; applied: default\/web/g)).toHaveLength(2),
  );
  expect(await call()).toBe("v2");
  const answers = new Set(await load.finish());
  expect([...answers].filter((answer) => answer !== "v2")).toEqual(["v1"]);
});
