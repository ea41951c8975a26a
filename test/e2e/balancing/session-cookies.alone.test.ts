import { expect, test } from "vitest";
import { findNginx } from "../../support/third-party/nginx.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runSessionCookies } from "./session-cookies.ts";

test.skipIf(findNginx() === undefined)(
  "cookie sessions stay on their instances during scale-up, and move without failures during a drain",
  async () => {
    const { result, shortfalls } = await runSessionCookies(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, moved_needlessly_percent: 0 });
  },
);
