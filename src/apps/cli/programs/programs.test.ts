import { beforeEach, describe, expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import { waitUntil } from "../../../../test/support/harness/wait-until.ts";
import { errorDetailFor } from "../../../shared/core/error-condition.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

/** Waits until all pending promise callbacks have run. */
async function settled(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

describe("programs", () => {
  const settings = [{ name: "listen", value: "127.0.0.1:1", source: "flag" }];
  let isStopped: boolean;

  beforeEach(() => {
    isStopped = false;
    const stop = async (): Promise<void> => {
      isStopped = true;
    };
    cli.configured = { settings, start: async () => ({ lines: ["listening"], stop }) };
  });

  test("a program runs until it receives a signal, then stops cleanly", async () => {
    const ended = cli.run("server --listen 127.0.0.1:1 --settle-after 1s --insecure");
    await settled();
    expect(cli.out).toBe("listening\n");
    expect(isStopped).toBe(false);
    cli.press("SIGTERM");
    expect(await ended).toBe(0);
    expect(isStopped).toBe(true);
    const flags = { listen: "127.0.0.1:1", settleAfter: "1s", insecure: true };
    expect(cli.started).toEqual([{ program: "server", flags, command: [] }]);
  });

  test("flags before -- go to the agent, and flags after -- go to the wrapped command", async () => {
    const ended = cli.run("agent --id web-1 --take-over -- node app.js --id 7");
    await settled();
    cli.press("SIGTERM");
    await ended;
    expect(cli.started).toEqual([
      {
        program: "agent",
        flags: { id: "web-1", takeOver: true },
        command: ["node", "app.js", "--id", "7"],
      },
    ]);
  });

  test("a repeated list flag accumulates all values", async () => {
    const ended = cli.run("agent --server a:1 --server b:1 --subscribe x,y --subscribe z");
    await settled();
    cli.press("SIGTERM");
    await ended;
    expect(cli.started[0]?.flags).toMatchObject({ controlPlane: "a:1,b:1", subscribe: "x,y,z" });
  });

  test("`weir` returns the exit code of a program that ends by itself", async () => {
    const ended = Promise.resolve(3);
    const stop = async (): Promise<void> => undefined;
    cli.configured = { settings, start: async () => ({ lines: [], stop, ended }) };
    expect(await cli.run("agent --insecure false")).toBe(64);
    expect(cli.said).toContain("--insecure takes no value");
    expect(await cli.run("agent --insecure -- false")).toBe(3);
  });

  test("a program with invalid settings exits with 64 and prints one line per problem", async () => {
    cli.configured = new MeshError(
      "INVALID_ARGUMENT",
      "settings cannot be used:\n  lisen: what?",
      errorDetailFor("INVALID_SETTINGS"),
    );
    expect(await cli.run("agent")).toBe(64);
    expect(cli.said).toBe("weir: settings cannot be used:\n  lisen: what?\n");
  });

  test("a program exits with 64 if a settings file that it reads during the start is invalid", async () => {
    const error = new MeshError("INVALID_ARGUMENT", "no", errorDetailFor("INVALID_SETTINGS"));
    cli.configured = { settings, start: () => Promise.reject(error) };
    expect(await cli.run("server")).toBe(64);
  });

  test("a program that cannot start exits with 1", async () => {
    const start = (): never => {
      throw new MeshError("STORAGE_FAILED", "port 7400 is in use; name another with --listen");
    };
    cli.configured = { settings, start };
    expect(await cli.run("server")).toBe(1);
    expect(cli.said).toContain("port 7400 is in use");
  });

  test("a program tells systemd that it is ready only when no readiness problem remains", async () => {
    const sent: string[] = [];
    let reasons = ["no peers\nREADY=1"];
    cli.systemd = { ...cli.systemd, notify: async (lines) => void sent.push(...lines) };
    const running = { lines: [], stop: async () => undefined, whyNotReady: () => reasons };
    cli.configured = { settings, start: async () => running };
    const ended = cli.run("server");
    await waitUntil(() => expect(sent).toHaveLength(1));
    cli.clock.advance(3_600_000);
    await settled();
    expect(sent).toEqual([expect.stringMatching(/^STATUS=Not ready: no peers.*$/)]);
    reasons = [];
    cli.clock.advance(1_000);
    await settled();
    expect(sent.slice(1)).toEqual(["READY=1", "STATUS="]);
    cli.press("SIGTERM");
    expect(await ended).toBe(0);
  });

  test.each([
    [new MeshError("UNAUTHENTICATED", "a used token"), 5, 78],
    [new MeshError("STORAGE_FAILED", "a missing key", { isPermanent: true }), 1, 78],
    [new MeshError("STORAGE_FAILED", "a foreign file", { cause: { code: "EACCES" } }), 1, 78],
    [new MeshError("STORAGE_FAILED", "a full disk", { cause: { code: "ENOSPC" } }), 1, 1],
    [new MeshError("INVALID_ARGUMENT", "no route yet"), 2, 2],
    [new MeshError("UNREACHABLE", "no replica yet"), 4, 4],
  ])(
    "after the startup error %s, the agent exits with %i in a shell and with %i under systemd",
    async (error, usual, inUnit) => {
      cli.configured = { settings, start: () => Promise.reject(error) };
      expect(await cli.run("agent")).toBe(usual);
      cli.systemd = { ...cli.systemd, notify: async () => undefined };
      expect(await cli.run("agent")).toBe(inUnit);
    },
  );

  test("`weir config` shows the systemd unit's settings, unless the user passes flags", async () => {
    const command = ["/usr/bin/env", "weir", "agent", "--config", "/etc/weir/agent.yaml"];
    cli.systemd = { ...cli.systemd, unitSettings: async () => ({ env: {}, command }) };
    await cli.run("config agent");
    await cli.run("config agent --id own");
    expect(cli.started.map(({ flags }) => flags)).toEqual([{ config: command[4] }, { id: "own" }]);
  });

  test("SIGHUP reloads a program and reports the result", async () => {
    let reloads = 0;
    const reload = async () => {
      reloads++;
      if (reloads > 1) throw new Error("the file is gone");
      return { applied: ["routes"], needRestart: ["listen"] };
    };
    const stop = async (): Promise<void> => undefined;
    cli.configured = { settings, start: async () => ({ lines: [], stop, reload }) };
    const ended = cli.run("dev");
    await settled();
    cli.hangUp();
    await settled();
    cli.hangUp();
    await settled();
    cli.press("SIGTERM");
    await ended;
    expect(cli.said).toContain(
      "SIGHUP: reloaded; applied: routes; not applied until a restart: listen",
    );
    expect(cli.said).toContain("not reloaded, the previous files stay in use: the file is gone");
  });

  test("`weir config` shows every setting with its source, without starting the program", async () => {
    expect(await cli.run("config server --listen 127.0.0.1:1")).toBe(0);
    expect(cli.out).toMatch(/listen +127\.0\.0\.1:1 +flag/);
    cli.out = "";
    expect(await cli.run("config agent -o json")).toBe(0);
    expect(JSON.parse(cli.out)).toMatchObject({ settings });
  });
});
