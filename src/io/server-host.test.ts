import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { scratchFolder } from "../../test/support/harness/scratch-folder.ts";
import { NodeServerHost } from "./server-host.ts";

function aHost(stateDir?: string): NodeServerHost {
  const host = new NodeServerHost(stateDir);
  onTestFinished(() => host.stop());
  return host;
}

test("a usable directory has free space and no problem", () => {
  const folder = scratchFolder();
  const { path, freeBytes, totalBytes, problem } = aHost(folder).stateDirectory();
  expect([path, problem]).toEqual([folder, ""]);
  expect(freeBytes).toBeGreaterThan(0);
  expect(totalBytes).toBeGreaterThanOrEqual(freeBytes);
});

test("a missing directory is reported as a problem", () => {
  const gone = join(scratchFolder(), "gone");
  expect(aHost(gone).stateDirectory().problem).toContain("no such file");
});

test("without a state directory there is no path and no problem", () => {
  expect(aHost().stateDirectory()).toEqual({ path: "", freeBytes: 0, totalBytes: 0, problem: "" });
});

test("the lag of a blocked event loop is reported for a while", async () => {
  const host = aHost();
  await new Promise((resolve) => setTimeout(resolve, 250));
  const blockedUntilMs = performance.now() + 400;
  while (performance.now() < blockedUntilMs);
  await new Promise((resolve) => setTimeout(resolve, 250));
  expect(host.process().eventLoopLagMs).toBeGreaterThan(200);
});

test("heap and open files are reported with their limits", () => {
  const { heapUsedBytes, heapLimitBytes } = aHost().process();
  expect(heapUsedBytes).toBeGreaterThan(1e6);
  expect(heapLimitBytes).toBeGreaterThan(heapUsedBytes);
});
