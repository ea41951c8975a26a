/** Sets a scene up in both sizes, and measures its rows. */
import { errorMessage } from "../../src/shared/core/mesh-error.ts";
import { randomStreams } from "../../test/support/determinism/random-streams.ts";
import { Fixture } from "../../test/support/harness/fixture.ts";
import { measureIdleCost } from "./idle-cost.ts";
import { allEnded, measureRow, type Side } from "./measure-row.ts";
import type { Row, Scene, Setup } from "./row.ts";
import { describeRow, type FailedRow, type RowResult, rowResult } from "./row-result.ts";
import type { Product } from "./setup/product.ts";

const SCALES = [1, 10] as const;

export interface PlayOptions {
  readonly product: Product;
  readonly seed: number;
  /** Selects rows by name. */
  readonly only: RegExp;
  /** Measures only one round of rows whose rounds are long. */
  readonly quick: boolean;
  readonly say: (line: string) => void;
}

export async function playScene<S extends Setup>(
  scene: Scene<S>,
  options: PlayOptions,
): Promise<(RowResult | FailedRow)[]> {
  const { product, seed, only, say } = options;
  const phases = scene.phases
    .map((phase) => ({ ...phase, rows: phase.rows.filter(({ name }) => only.test(name)) }))
    .filter(({ rows }) => rows.length > 0);
  if (phases.length === 0) return [];
  const fixture = new Fixture();
  const play = async (): Promise<(RowResult | FailedRow)[]> => {
    say(`setting up ${scene.name}`);
    const setups = await allEnded(
      SCALES.map((scale) =>
        scene.start({ product, scale, random: randomStreams(seed)(`${scene.name} ${scale}`) }),
      ),
    );
    const results: (RowResult | FailedRow)[] = [];
    for (const { enter, isBusy = false, rows } of phases) {
      await allEnded(setups.map(async (setup) => enter?.(setup)));
      const roles = new Set(rows.flatMap(({ run, serving }) => (run ? serving : [])));
      const sides = await Promise.all(setups.map((setup) => sideOf(setup, roles, isBusy)));
      for (const row of rows) results.push(await playRow(row, sides, options));
    }
    return results;
  };
  try {
    return await fixture.enter(play);
  } finally {
    await fixture.close();
  }
}

async function sideOf<S extends Setup>(
  setup: S,
  roles: ReadonlySet<string>,
  isBusy: boolean,
): Promise<Side<S>> {
  const idleCosts = [...setup.processes]
    .filter(([role]) => roles.has(role))
    .map(async ([role, processes]) => [role, await measureIdleCost(processes, isBusy)] as const);
  return { setup, idleCosts: new Map(await Promise.all(idleCosts)) };
}

/** A row with a wrong answer has no result, and the other rows go on. */
async function playRow<S extends Setup>(
  row: Row<S>,
  sides: readonly Side<S>[],
  { quick, say }: PlayOptions,
): Promise<RowResult | FailedRow> {
  try {
    const minRounds = Math.ceil(row.rhythm.minRounds / (quick ? 3 : 1));
    const result = rowResult(row, await measureRow(row, sides, minRounds));
    for (const line of describeRow(result)) say(line);
    return result;
  } catch (error) {
    const problem = errorMessage(error);
    say(`${row.name.padEnd(28)} FAILED: ${problem}`);
    return { name: row.name, problem };
  }
}
