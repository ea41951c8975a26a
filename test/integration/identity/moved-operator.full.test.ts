import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { joinedServers } from "../../../src/apps/cli/identity/io/joined-servers.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

test.skipIf(!findNatsServer())(
  "weir init does not overwrite an operator's saved address with the address of another cluster",
  async () => {
    const cwd = scratchFolder();
    const env = { PATH: dirname(findNatsServer() ?? "") };
    const init = async (...args: string[]): Promise<string> => {
      const command = new WeirProcess(["init", "--cluster", ...args], { cwd, env });
      expect(await command.exited, command.stderr).toBe(0);
      return command.stderr;
    };
    await init("--advertise=127.0.0.1:7410");
    await init("--advertise=127.0.0.1:7420", "--alone");
    await init("--advertise=127.0.0.1:7430", "--state-dir=other", "--identity=other-operator");
    expect(await init("--state-dir=other", "--alone")).toContain("belongs to another CA");
    expect(joinedServers({ identity: join(cwd, ".weir/identity") })).toEqual(["127.0.0.1:7420"]);
  },
);

test.skipIf(!findNatsServer())(
  "a repeated weir init --cluster succeeds, and changes nothing",
  async () => {
    const cwd = scratchFolder();
    const env = { PATH: dirname(findNatsServer() ?? "") };
    const flags = ["--cluster", "--advertise=127.0.0.1", "--permissive", "--state-dir=state"];
    const init = async () => {
      const command = new WeirProcess(["init", ...flags], { cwd, env });
      expect(await command.exited, command.stderr).toBe(0);
      const files = ["state/authority", ".weir/identity/identity"];
      return {
        said: command.stdout,
        files: files.map((path) => readFileSync(join(cwd, path), "base64")),
      };
    };
    const { files } = await init();
    expect(await init()).toEqual({ said: expect.stringContaining("nothing was changed"), files });
  },
);
