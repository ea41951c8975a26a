/** Preloaded into the agent under test. On SIGURG, runs the garbage collector and prints the used heap size. */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collect: () => void = runInNewContext("gc");

process.on("SIGURG", () => {
  collect();
  collect();
  // Compiled code and bytecode grow while the process warms up, and are no leak.
  const data = getHeapSpaceStatistics().filter(
    ({ space_name }) => !/code|trusted/.test(space_name),
  );
  const bytes = data.reduce((sum, { space_used_size }) => sum + space_used_size, 0);
  process.stderr.write(`heap in use: ${bytes}\n`);
});
