/** Commands that read a quiet mesh. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { expectAll, expectExactly, expectText } from "../answers.ts";
import { RHYTHMS, type Row } from "../row.ts";
import { addressesOf, namesOf } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";
import { ruleName, rulePath } from "../setup/routes.ts";
import { command } from "./shapes.ts";

export const COMMAND_ROWS: readonly Row<Mesh>[] = [
  command("weir_services", "linear", () => ["services"]),
  command(
    "weir_endpoints",
    "flat",
    ({ name }) => ["endpoints", name],
    (output, service) => expectExactly(output, addressesOf(service)),
  ),
  command(
    "weir_explain",
    "flat",
    ({ name }) => ["explain", name, "--path", rulePath(2)],
    (output) => expectText(output, rulePath(2)),
  ),
  command(
    "weir_get_one",
    "flat",
    ({ name }) => ["get", "Route", name],
    (output) => expectText(output, ruleName(0, 3)),
  ),
  {
    name: "weir_backup",
    kind: "linear",
    serving: ["replica"],
    rhythm: RHYTHMS.command,
    async run(mesh) {
      const folder = Fixture.current.newFolder();
      const { usage } = await mesh.weir(["backup", folder]);
      const files = readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "latin1"));
      expectAll(files.join(), namesOf(mesh.catalog.all));
      return usage;
    },
  },
];
