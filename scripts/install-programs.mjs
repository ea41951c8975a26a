/** The step of setup.mjs that needs the project's own Node. A program that is unavailable does not stop the tests. */
import { findProgram, installProgram, programsOfSuite } from "./pinned-programs.ts";

for (const program of programsOfSuite(process.argv.includes("--full"))) {
  if (findProgram(program) !== undefined) continue;
  process.stderr.write(`setup: installing ${program.name} ${program.version} into node_modules\n`);
  await installProgram(program).catch(({ message }) =>
    process.stderr.write(`setup: ${message}. Tests that need it will be skipped.\n`),
  );
}
