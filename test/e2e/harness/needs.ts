import type { TestContext } from "vitest";

/** Installs a test's programs, or skips the test if an installation fails. In CI, that skip fails the run. */
export async function installProgramsOrSkip(
  context: TestContext,
  ...programs: (() => Promise<unknown>)[]
) {
  const failure = await Promise.all(programs.map((get) => get())).then(() => undefined, String);
  context.skip(failure !== undefined, failure);
}
