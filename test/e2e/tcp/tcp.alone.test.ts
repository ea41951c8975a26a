import { expect, test } from "vitest";
import { findPostgres } from "../../support/third-party/postgres.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { tcp } from "./tcp.ts";

test.skipIf(findPostgres() === undefined)(
  "databases and chat servers are replaced one after another, and no client notices",
  async () => {
    const { result, shortfalls } = await tcp(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, replaced: 2 * SMALL_SCALE.instances });
  },
);
