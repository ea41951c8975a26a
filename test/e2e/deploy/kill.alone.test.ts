import { expect, test } from "vitest";
import { findNginx } from "../../support/third-party/nginx.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { kill } from "./kill.ts";

test.skipIf(findNginx() === undefined)(
  "instances and hosts killed without warning fail no GET, are forgotten with their lease, and freeze nothing",
  async () => {
    const { result, shortfalls } = await kill(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, freezes: 0 });
  },
);
