/** Installs and uses the client packages outside the repository, as docs/tasks/clients.md describes. */

import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { machineOf } from "../../../src/shared/core/machine-tag.ts";
import { systemNetwork } from "../../../src/shared/network/local-network.ts";
import { markedCodeBlocksIn, repositoryFile } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { skipWithout } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { BUILD_TIMEOUT_MS, fence, openServer, PAGE, shellIn, started } from "./package-shell.ts";
import { installPythonPackage } from "./programs.ts";

/** Each function builds an example in an empty folder, and returns the command that starts it. */
const EXAMPLES = {
  async Python(cwd: string, sh: (script: string) => Promise<unknown>) {
    skipWithout("pip3");
    await sh(
      `python3 -m venv --without-pip venv\npip() { python3 -m pip --python venv "$@"; }\n${fence("install", "python")}`,
    );
    cpSync(repositoryFile("examples/clients/python/service.py"), join(cwd, "service.py"));
    return ["venv/bin/python", "service.py"];
  },
  async Go(cwd: string, sh: (script: string) => Promise<unknown>) {
    skipWithout("go");
    cpSync(repositoryFile("examples/clients/go/service.go"), join(cwd, "service.go"));
    await sh(`go mod init greetings\n${fence("install", "go")}\ngo build`);
    return ["./greetings"];
  },
};

test.each(Object.entries(EXAMPLES))(
  "the %s package works in a secured cluster, with a certificate and with a token",
  async (language, prepare) => {
    const cwd = scratchFolder();
    const command = await prepare(cwd, shellIn(cwd));
    const cluster = await startSecureCluster();
    const operator = shellIn(cwd, {
      WEIR_SERVER: cluster.address,
      WEIR_IDENTITY: cluster.operatorFolder,
    });
    const start = async (env: Record<string, string>) =>
      started(command, cwd, {
        WEIR_CONTROL_PLANE: cluster.address,
        PORT: `${await freePort()}`,
        ...env,
      });

    const bearer = { WEIR_CA: join(cluster.operatorFolder, "ca.pem") };
    const refused = await start({ ...bearer, WEIR_TOKEN: "wrong" });
    expect(await refused.exited).toBe(1);
    expect(refused.stderr).toMatch(/token/);
    const token = await cluster.token("service", ["default/greetings"], { bearer: true });
    const unreachable = await start({ ...bearer, WEIR_TOKEN: token });
    await unreachable.line(/callers cannot reach this instance/);
    expect(await operator("weir check || true")).toContain("plaintext-in-strict");
    expect(await unreachable.end()).toBe(0);

    await operator(fence("run", "secured"));
    const service = await start({ WEIR_IDENTITY: "greetings-identity" });
    const port = await freePort();
    const joining = [
      "--join",
      await cluster.token("service", ["default/web"]),
      "--control-plane",
      cluster.address,
    ];
    new WeirProcess(["agent", ...joining, `--listen=127.0.0.1:${port}`, "--admin=127.0.0.1:0"], {
      cwd,
    });
    await waitUntil(async () =>
      expect((await sendRequestTo({ port }, { headers: { host: "greetings.weir" } })).body).toBe(
        `greetings from ${language}\n`,
      ),
    );
    expect(await service.end()).toBe(0);
    expect(service.stderr).not.toMatch(/default.greetings|drain/);
    expect(JSON.parse(await operator("weir endpoints greetings -o json")).endpoints).toEqual([]);

    const staging = join(cwd, "staging-identity");
    await cluster.joinWith(await cluster.token("service", ["staging/greetings"]), staging);
    await start({ WEIR_IDENTITY: staging });
    const query = { namespace: "staging", service: "greetings", metadata: new Map() };
    await waitUntil(async () => {
      const [listed] = (await cluster.api().registry.listInstances(query)).instances;
      // The package has chosen a loopback address, so it must name its machine as the agents do.
      expect(machineOf(listed?.instance.registrationId ?? expect.unreachable())).toBe(
        systemNetwork.machine,
      );
    });
  },
  BUILD_TIMEOUT_MS,
);

test(
  "the documented Python example registers, and deregisters on SIGTERM",
  async () => {
    skipWithout("pip3");
    const [cwd, program] = [scratchFolder(), fence("program", "service.py")];
    expect(program.trimEnd().split("\n").length).toBeLessThanOrEqual(10);
    writeFileSync(join(cwd, "service.py"), program.replaceAll("8080", `${await freePort()}`));
    const { address, count } = await openServer();
    const env = { PYTHONPATH: await installPythonPackage(), WEIR_CONTROL_PLANE: address };
    const service = started(["python3", "service.py"], cwd, env);
    await waitUntil(async () => expect(await count("files")).toBe(1));
    await service.end();
    await waitUntil(async () => expect(await count("files")).toBe(0));
  },
  BUILD_TIMEOUT_MS,
);

test.each([
  { page: PAGE, count: 2 },
  { page: "docs/tasks/xds.md", count: 4 },
])("the code excerpts in $page match their source files", ({ page, count }) => {
  const shown = markedCodeBlocksIn(page, "file");
  expect([...shown.keys()]).toHaveLength(count);
  const withoutIndentation = (text: string) => text.replaceAll(/^\s+/gm, "");
  for (const [path, code] of shown) {
    const file = withoutIndentation(readFileSync(repositoryFile(path), "utf8"));
    expect(file).toContain(withoutIndentation(code));
  }
});

test(
  "the Python package works in unusual conditions, such as after a fork or with an HTTP proxy set",
  async () => {
    skipWithout("pip3");
    const [cwd, { address }] = [scratchFolder(), await openServer()];
    const program = `
import os, weir
from weir.v1 import own_pb2
with weir.register("forks", 80, address="::1") as registration:
    if os.fork() == 0:
        os._exit(registration.close() or registration.status != "registered")
    print(os.wait()[1], registration.close())
try:
    weir.register("wrong", "80")
except weir.RegistrationError as error:
    print(error)`;
    writeFileSync(join(cwd, "service.py"), program);
    const env = {
      PYTHONPATH: await installPythonPackage(),
      WEIR_CONTROL_PLANE: address,
      http_proxy: `http://127.0.0.1:${await freePort()}`,
      no_proxy: "",
    };
    const output = await shellIn(
      cwd,
      env,
    )("mkdir -p weir/v1\ntouch weir/v1/own_pb2.py\npython3 service.py");
    expect(output).toBe("0 True\nport must be an integer from 1 to 65535, not '80'\n");
  },
  BUILD_TIMEOUT_MS,
);
