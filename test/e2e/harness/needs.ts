import type { TestContext } from "vitest";

/** Skips a test whose programs cannot be installed. With CI=true that is a failure. */
export async function needs(context: TestContext, ...programs: (() => Promise<unknown>)[]) {
  if (process.env["CI"] === "true") return;
  const failure = await Promise.all(programs.map((get) => get())).then(() => undefined, String);
  context.skip(failure !== undefined, failure);
}
