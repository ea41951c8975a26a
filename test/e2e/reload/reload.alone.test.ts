import { expect, test } from "vitest";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runReloadScenario } from "./reload.ts";

test.runIf(IS_LINUX)(
  "random config reloads of every agent role do not disturb traffic that the change does not affect",
  async () => {
    const { result, shortfalls } = await runReloadScenario(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({
      reloads: 20,
      failed: 0,
      connections_cut: 0,
      differences: 0,
    });
  },
);
