/** The step of setup.mjs that installs the programs for tests. A program that is unavailable does not stop the tests. */
import { findProgram, installProgram, programsOfSuite } from "./pinned-programs.ts";

const isFull = process.argv.includes("--full");
for (const program of programsOfSuite(isFull)) {
  if (findProgram(program) !== undefined) continue;
  process.stderr.write(`setup: installing ${program.name} ${program.version} into node_modules\n`);
  // `npm test` must change nothing outside the clone.
  await installProgram(program, { usesGoCaches: isFull }).catch(({ message }) =>
    process.stderr.write(`setup: ${message}. Tests that need it will be skipped.\n`),
  );
}
