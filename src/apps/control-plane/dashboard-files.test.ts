import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { dashboardFiles } from "./dashboard-files.ts";

test("a TypeScript module of the dashboard is served as JavaScript under a .js path", async () => {
  const response = await dashboardFiles()("/dashboard/polled.js", false);
  expect(response?.contentType).toBe("text/javascript; charset=utf-8");
  expect(String(response?.body)).toContain('from "./server.js"');
  expect(String(response?.body)).not.toContain("import type");
});

test.each(["main.ts", "model/graph.test.ts", "model/graph.test.js"])(
  "the dashboard does not serve TypeScript sources or tests: %s",
  (name) => {
    expect(dashboardFiles()(`/dashboard/${name}`, false)).toBeUndefined();
  },
);

test("serving a dashboard module suppresses Node's experimental warning, but not later warnings", async () => {
  // Node prints an experimental warning only once per process, so the test needs a new process.
  const script = `
    import { dashboardFiles } from "${new URL("./dashboard-files.ts", import.meta.url)}";
    await dashboardFiles()("/dashboard/main.js", false);
    process.emitWarning("later");`;
  const args = ["--input-type=module", "--eval", script];
  const { stderr } = await promisify(execFile)(process.execPath, args);
  expect(stderr.match(/\w*Warning: .*/g)).toEqual(["Warning: later"]);
});
