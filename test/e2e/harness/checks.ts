import { isDeepStrictEqual } from "node:util";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Stage } from "./stage.ts";

export type CheckRecorder = ReturnType<typeof createCheckRecorder>;

/** Counts checks and collects those that fail, so that one failure does not hide others. */
export function createCheckRecorder(stage: Stage) {
  const result = { checks: 0, wrong: [] as string[] };
  const report = (what: string, isRight: boolean, found: unknown): void => {
    result.checks += 1;
    if (!isRight) result.wrong.push(`${what}: ${found}`);
    stage.note(`${isRight ? "right" : "WRONG"}: ${what} (${found})`);
  };
  const check = (what: string, got: unknown, expected: unknown): void => {
    const isRight = isDeepStrictEqual(got, expected);
    const instead = isRight ? "" : `, not ${JSON.stringify(expected)}`;
    report(what, isRight, `${JSON.stringify(got)}${instead}`);
  };
  /** Polls until the value matches. One attempt can take long on a busy machine, so the last one starts after the deadline. */
  const checkSoon = async (what: string, get: () => Promise<unknown>, expected: unknown) => {
    const isSo = async () => isDeepStrictEqual(await get(), expected);
    const got = await waitUntil(what, isSo).then(() => expected, get);
    check(what, got, expected);
  };
  return { result, report, check, checkSoon };
}
