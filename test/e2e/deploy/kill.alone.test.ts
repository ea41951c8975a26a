import { expect, test } from "vitest";
import { findNginx } from "../../support/third-party/nginx.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runKillTest } from "./kill.ts";

test.skipIf(findNginx() === undefined)(
  "killed instances and hosts cause no failed GET, and get no traffic after their lease ends",
  async () => {
    const { result, shortfalls } = await runKillTest(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, freezes: 0 });
  },
);
