import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { aControlPlaneServer, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

const hasPython = spawnSync("python3", ["--version"]).status === 0;

/** Real HTTP clients without any mesh support. */
const CLIENTS = [
  {
    client: "Node's fetch and http.get",
    isThere: true,
    program: (url: string) =>
      `'${process.execPath}' -e 'fetch("${url}").then((a) => a.text()).then((text) => {
        process.stdout.write(text);
        require("http").get("${url}", (answer) => answer.pipe(process.stdout));
      })'`,
  },
  {
    client: "Python's urllib",
    isThere: hasPython,
    program: (url: string) =>
      `python3 -c 'import urllib.request as u; [print(u.urlopen("${url}").read().decode(), end="") for _ in "12"]'`,
  },
];

for (const { client, isThere, program } of CLIENTS) {
  test.skipIf(!isThere)(
    `behind an agent, ${client} can reach services by name and other hosts as usual`,
    async () => {
      const { address } = await aControlPlaneServer();
      const inside = await aServer((request, answer) => answer.end(`${request.headers.host};`));
      const outside = await aServer((request, answer) => answer.end(`outside ${request.url};`));
      await registerEndpoint(address, "one", inside.port);
      const ports = [
        "--listen",
        "127.0.0.1:0",
        "--admin",
        "127.0.0.1:0",
        "--control-plane",
        address,
      ];
      // Clear no_proxy, so that the request to 127.0.0.1 uses the proxy like a request to a remote host.
      const line = `${program("http://orders.weir/")}; no_proxy= NO_PROXY= ${program(`http://127.0.0.1:${outside.port}/a?b`)}`;
      const agent = new WeirProcess(["agent", ...ports, "--", "sh", "-c", line], {
        cwd: scratchFolder(),
      });
      expect(await agent.exited).toBe(0);
      expect(agent.stdout).toContain("orders.weir;orders.weir;outside /a?b;outside /a?b;");
      expect(agent.stderr).not.toContain("Warning");
    },
  );
}
