import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { scratchFolder } from "../../../../test/support/harness/scratch-folder.ts";
import { NodeServerHost } from "./node-server-host.ts";

function aHost(stateDir?: string): NodeServerHost {
  const host = new NodeServerHost(stateDir);
  onTestFinished(() => host.stop());
  return host;
}

test("a usable state directory is reported with its free space and no problem", () => {
  const folder = scratchFolder();
  const { path, freeBytes, totalBytes, problem } = aHost(folder).stateDirectory();
  expect([path, problem]).toEqual([folder, ""]);
  expect(freeBytes).toBeGreaterThan(0);
  expect(totalBytes).toBeGreaterThanOrEqual(freeBytes);
});

test("a missing state directory is reported as a problem", () => {
  const gone = join(scratchFolder(), "gone");
  expect(aHost(gone).stateDirectory().problem).toContain("no such file");
});

test("a server without a state directory reports no path and no problem", () => {
  expect(aHost().stateDirectory()).toEqual({ path: "", freeBytes: 0, totalBytes: 0, problem: "" });
});

test("event loop lag is still reported after the loop has recovered", async () => {
  const host = aHost();
  await new Promise((resolve) => setTimeout(resolve, 250));
  const blockedUntilMs = performance.now() + 400;
  while (performance.now() < blockedUntilMs);
  await new Promise((resolve) => setTimeout(resolve, 250));
  expect(host.process().eventLoopLagMs).toBeGreaterThan(200);
});

test("the server reports its heap usage and heap limit", () => {
  const { heapUsedBytes, heapLimitBytes } = aHost().process();
  expect(heapUsedBytes).toBeGreaterThan(1e6);
  expect(heapLimitBytes).toBeGreaterThan(heapUsedBytes);
});
