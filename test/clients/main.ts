/** `npm run test:clients [-- NAME...] [--small] [--json]`: tests unmodified clients of other registries. */
import { parseArgs } from "node:util";
import { runClientTest, THIRD_PARTY_CLIENTS } from "./clients.ts";

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { json: { type: "boolean" }, small: { type: "boolean" } },
  });
  const wanted = THIRD_PARTY_CLIENTS.filter(({ name, isSmall }) => {
    if (values.small && !isSmall) return false;
    return positionals.length === 0 || positionals.some((part) => name.includes(part));
  });
  const results: Record<string, string> = {};
  for (const client of wanted) {
    const result = await runClientTest(client);
    results[client.name] = result;
    if (!values.json) process.stdout.write(`${client.name.padEnd(40)} ${result}\n`);
  }
  if (values.json) process.stdout.write(`${JSON.stringify(results)}\n`);
  return Object.values(results).every((result) => result === "ok") && wanted.length > 0 ? 0 : 1;
}

// Call `exit`, so that its listeners stop the child processes.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(130));

process.exit(await main());
