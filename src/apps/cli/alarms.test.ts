import { expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";

test("`weir alarms test` fails if a notification cannot be sent", async () => {
  const cli = new FakeCli();
  cli.alarmResults = new Map([
    ["email", { isSent: true }],
    ["wecom", { isSent: false, problem: "example.com answers 404" }],
  ]);
  expect(await cli.run("alarms test alarms.yaml")).toBe(1);
  expect(cli.out).toBe("email: sent\nwecom: FAILED: example.com answers 404\n");
  cli.alarmResults.delete("wecom");
  expect(await cli.run("alarms test alarms.yaml")).toBe(0);
  cli.alarmResults.clear();
  expect(await cli.run("alarms test alarms.yaml")).toBe(1);
});
