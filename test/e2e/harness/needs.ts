import type { TestContext } from "vitest";

/** Installs the programs of a test, and skips the test with the reason if one cannot be installed. In CI, that skip fails the run. */
export async function needs(context: TestContext, ...programs: (() => Promise<unknown>)[]) {
  const failure = await Promise.all(programs.map((get) => get())).then(() => undefined, String);
  context.skip(failure !== undefined, failure);
}
