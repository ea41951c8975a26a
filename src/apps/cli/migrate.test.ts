import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";
import { EXIT } from "./exit-code.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
  cli.configured = {
    settings: [],
    start: async () => ({ lines: [], stop: async () => undefined, ended: Promise.resolve(0) }),
  };
  const users = { service: "users", path: "Users", there: 2, here: 1, checks: ["http"], notes: [] };
  cli.migrationPlan = { services: [users], left: new Map([["__", "no name"]]), isWeirKnown: true };
});

test("`weir migrate` without --run only prints the plan", async () => {
  expect(await cli.run("migrate consul --from http://a:8500")).toBe(EXIT.ok);
  expect(cli.started).toEqual([]);
  expect(cli.out).toMatch(/Users +users +2 +1 +http/);
  expect(cli.said).toContain("__ stays behind: no name");
  expect(cli.said).toContain("the same command with --run");
  cli.out = "";
  await cli.run("migrate consul -o json");
  expect(JSON.parse(cli.out)).toMatchObject({ services: [{ path: "Users", there: 2 }] });
});

test("`weir migrate` reads secrets from files and environment variables", async () => {
  cli.env["CONSUL_HTTP_TOKEN"] = "secret";
  await cli.run("migrate consul cart --run");
  expect(cli.migrated).toMatchObject({
    from: { url: "http://127.0.0.1:8500", secret: "secret" },
    services: ["cart"],
    isRemoval: false,
  });
  await cli.run("migrate eureka --from https://me@a:8761/ --from-password-file p --remove");
  expect(cli.migrated).toMatchObject({
    from: { url: "https://a:8761/eureka", user: "me", secretFile: "p" },
    isRemoval: true,
  });
});

test.each([
  ["migrate consul --from a:8500", "Write a URL"],
  ["migrate eureka --from http://me:secret@a", "EUREKA_PASSWORD"],
  ["migrate consul --run --remove", "either --run or --remove"],
])("`weir %s` fails with a message that contains %s", async (line, why) => {
  expect(await cli.run(line)).not.toBe(EXIT.ok);
  expect(cli.said).toContain(why);
  expect(cli.said).not.toContain("me:secret");
});
