import { writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aServer } from "../../support/mesh/mesh.ts";
import { runWeirCheck } from "../../support/programs/weir-check.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

const LIMIT = 160;

test.runIf(process.platform === "linux")(
  "an agent that runs out of file descriptors does not mark its instances unhealthy",
  async () => {
    const { address } = await aControlPlaneServer();
    let probeCount = 0;
    const serve = () =>
      aServer(({ url }, response) => {
        if (url === "/up") probeCount++;
        if (url !== "/hang") response.end();
      });
    const instances = [await serve(), await serve()].map(({ port }) => ({
      service: "web",
      port,
      probe: { http: "/up", interval: "200ms", timeout: "2s" },
    }));
    const [cwd, port, admin] = [scratchFolder(), await freePort(), `127.0.0.1:${await freePort()}`];
    const settings = { controlPlane: address, listen: `127.0.0.1:${port}`, admin, instances };
    writeFileSync(join(cwd, "agent.yaml"), JSON.stringify({ ...settings, stateDir: "state" }));
    const command = [process.execPath, WEIR_BUNDLE_PATH, "agent", "--config", "agent.yaml"];
    const script = `ulimit -n ${LIMIT} && exec "$@"`;
    const agent = new RunningProcess("/bin/sh", ["-c", script, "sh", ...command], {
      cwd,
      env: {},
    });
    const status = () =>
      sendRequestTo({ port }, { headers: { host: "web.weir" } }).then(
        (answer) => answer.status,
        () => 0,
      );
    const metrics = async () => (await fetch(`http://${admin}/metrics`)).text();
    await waitUntil(async () => expect(await status()).toBe(200));
    await waitUntil(async () =>
      expect(await metrics()).toContain('weir_agent_candidates{service="default/web"} 2'),
    );

    let heard = "";
    const sockets: Socket[] = Array.from({ length: LIMIT }, () =>
      connect(port, "127.0.0.1")
        .on("error", () => undefined)
        .on("data", (bytes) => (heard += bytes)),
    );
    const closeAll = () => {
      for (const socket of sockets) socket.destroy();
    };
    onTestFinished(closeAll);
    await waitUntil(() =>
      expect(agent.stderr).toContain("refusing connections, because this process"),
    );
    for (const socket of sockets) socket.write("GET /hang HTTP/1.1\r\nHost: web.weir\r\n\r\n");
    await waitUntil(() =>
      expect(heard).toMatch(/503: no socket is left .* Raise the limit of open/),
    );

    const before = probeCount;
    await waitUntil(() => expect(probeCount).toBeGreaterThan(before + 8));
    expect(agent.stderr).not.toContain("the instance is unhealthy");
    expect(await metrics()).toContain('weir_agent_ejections_total{service="default/web"} 0');
    expect(await metrics()).toContain(`process_max_fds ${LIMIT}\n`);
    const { ids } = await runWeirCheck("--server", address, "--agent", admin);
    // On a busy machine, the agent needs over half a second to accept the burst, and correctly reports an overload too.
    const ofAgent = ids.filter((id) => id.startsWith("agent-") && id !== "agent-overloaded");
    expect(ofAgent).toEqual(["agent-open-files"]);

    closeAll();
    await waitUntil(async () => expect(await status()).toBe(200));
  },
);
