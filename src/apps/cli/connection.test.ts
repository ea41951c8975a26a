import { beforeEach, describe, expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

describe("access to the control plane", () => {
  test("the CLI accepts credential files as flags", async () => {
    await cli.run(
      "services --ca ca.crt --cert me.crt --key me.key --server-name cp --token-file token --insecure",
    );
    expect(cli.access).toMatchObject({
      ca: "ca.crt",
      cert: "me.crt",
      key: "me.key",
      serverName: "cp",
      tokenFile: "token",
      insecure: true,
    });
  });

  test("the CLI reads connection settings from non-empty environment variables when flags are missing", async () => {
    Object.assign(cli.env, {
      WEIR_CA: "system",
      WEIR_CERT: "env.crt",
      WEIR_KEY: "",
      WEIR_TOKEN_FILE: "env-token",
      WEIR_TOKEN: "secret-0123456789abcdef",
    });
    await cli.run("services --cert flag.crt");
    expect(cli.access).toMatchObject({
      ca: "system",
      cert: "flag.crt",
      key: undefined,
      tokenFile: "env-token",
      token: "secret-0123456789abcdef",
    });
  });

  test("the CLI rejects a --token flag, because ps would show the token", async () => {
    expect(await cli.run("services --token secret-0123456789abcdef")).toBe(2);
    expect(cli.connected).toEqual([]);
  });

  test("the CLI connects in plaintext without a token by default", async () => {
    await cli.run("services");
    expect(Object.values(cli.access).filter((value) => value !== undefined)).toEqual([]);
  });
});
