import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { CLIENTS, resultOf } from "../../clients/clients.ts";

const hasPip = spawnSync("python3", ["-m", "pip", "--version"]).status === 0;

describe.skipIf(!hasPip)("programs that were written for another registry (needs pip)", () => {
  test.each(CLIENTS.filter(({ isSmall }) => isSmall))("$name works as it is", async (client) => {
    expect(await resultOf(client)).toBe("ok");
  });
});
