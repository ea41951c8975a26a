import { expect, test } from "vitest";
import { findNginx } from "../../support/third-party/nginx.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { kill } from "./kill.ts";

test.skipIf(findNginx() === undefined)(
  "killing instances and hosts fails no GET, stops their traffic within the lease, and does not freeze expiry",
  async () => {
    const { result, shortfalls } = await kill(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, freezes: 0 });
  },
);
