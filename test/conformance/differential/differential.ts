import { readFileSync } from "node:fs";
import { buildRunOutcome, type RunOutcome } from "../../e2e/harness/scale.ts";
import { Stage } from "../../e2e/harness/stage.ts";
import { type DifferentialTest, differenceIn, type ProbeComparison } from "./comparison.ts";
import { compareWithConsul } from "./consul.ts";
import { compareWithEureka } from "./eureka.ts";

const SYSTEMS: Readonly<Record<string, DifferentialTest>> = {
  consul: compareWithConsul,
  eureka: compareWithEureka,
};

const TABLE = new URL("../../../docs/reference/registry-differences.md", import.meta.url);

const MIN_PROBES = 300;
const MAX_DOCUMENTED_SHARE = 0.05;

/** Compares Weir with real registry servers. @param only restricts the run to `consul` or `eureka` */
export function runDifferential(
  only: string | undefined,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const systems = Object.entries(SYSTEMS).filter(([name]) => (only ?? name) === name);
  if (systems.length === 0) throw new Error(`--only takes ${Object.keys(SYSTEMS).join(" or ")}`);
  return Stage.run(say, async (stage) => {
    const all: ProbeComparison[] = [];
    for (const [name, compare] of systems) {
      stage.note(`comparing with ${name}`);
      all.push(...(await compare(stage)));
    }
    const listed = documentedProbes().filter((probe) =>
      systems.some(([name]) => probe.startsWith(`${name}/`)),
    );
    const differing = all.filter(({ real, weir }) => differenceIn(real, weir) !== undefined);
    const undocumented = differing.filter(({ probe }) => !listed.includes(probe));
    const documented = differing.length - undocumented.length;
    const outdated = listed.filter((name) => !differing.some(({ probe }) => probe === name));
    return buildRunOutcome(
      "differential",
      { probes: all.length, undocumented: undocumented.length, documented },
      [
        ...undocumented.map(({ probe, real, weir }) => `${probe} ${differenceIn(real, weir)}`),
        ...outdated.map((probe) => `${probe} is documented as a difference, and is none`),
        ...(only === undefined && all.length < MIN_PROBES
          ? [`fewer than ${MIN_PROBES} probes`]
          : []),
        ...(only === undefined && documented > MAX_DOCUMENTED_SHARE * all.length
          ? ["more than 5 % of the probes differ"]
          : []),
      ],
    );
  });
}

/** Returns the probe names in the last column of the table in registry-differences.md. */
function documentedProbes(): string[] {
  return readFileSync(TABLE, "utf8")
    .split("\n")
    .filter((line) => line.startsWith("|"))
    .flatMap(
      (line) =>
        line
          .split("|")
          .at(-2)
          ?.match(/(?<=`)\w+\/[^`]+(?=`)/g) ?? [],
    );
}
