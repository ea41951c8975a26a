import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { runClientTest, THIRD_PARTY_CLIENTS } from "../../clients/clients.ts";

const hasPip = spawnSync("python3", ["-m", "pip", "--version"]).status === 0;

describe.skipIf(!hasPip)("third-party clients of other registries (needs pip)", () => {
  test.each(THIRD_PARTY_CLIENTS.filter(({ isSmall }) => isSmall))(
    "the third-party client $name works unmodified with Weir",
    async (client) => {
      expect(await runClientTest(client)).toBe("ok");
    },
  );
});
