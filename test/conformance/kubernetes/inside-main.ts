/** The entry point that `runInNamespaces` starts. Takes MODULE EXPORT OPTIONS, and writes the result to fd 3. */
import { writeFileSync } from "node:fs";
import { inspect } from "node:util";
import type { ValueOrError } from "./inside.ts";
import { createNodeNetwork } from "./network.ts";

type Scenario = (options: unknown, say: (line: string) => void) => Promise<unknown>;

async function outcome([url = "", name = "", options = "{}"]: string[]): Promise<
  ValueOrError<unknown>
> {
  try {
    createNodeNetwork();
    const scenario = ((await import(url)) as Record<string, Scenario>)[name];
    if (scenario === undefined) return { error: `${url} does not export ${name}` };
    const say = (line: string): void => void process.stderr.write(`${line}\n`);
    return { value: await scenario(JSON.parse(options), say) };
  } catch (error) {
    return { error: inspect(error) };
  }
}

for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name];
writeFileSync(3, JSON.stringify(await outcome(process.argv.slice(2))));
process.exit(0);
