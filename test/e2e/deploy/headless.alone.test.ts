import { expect, test } from "vitest";
import { findNginx } from "../../support/third-party/nginx.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { headless } from "./headless.ts";

test.skipIf(findNginx() === undefined)(
  "agents serve without a control plane, also one that is restarted meanwhile, and fail no request",
  async () => {
    // Longer than the instances' renewals: a server that settles before they return lists none of them.
    const scale = { ...SMALL_SCALE, settleAfter: "15s" };
    const { result, shortfalls } = await headless(scale, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0 });
  },
);
