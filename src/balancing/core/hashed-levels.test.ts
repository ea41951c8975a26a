import { expect, test } from "vitest";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import { mix32 } from "../../shared/core/hash.ts";
import { selectLevels } from "./candidates.ts";
import { EndpointLoad } from "./endpoint-load.ts";
import { PolicyByLevel } from "./policy-by-level.ts";

const KEYS = Array.from({ length: 4_000 }, (_, i) => mix32(i));

test.each([
  { primaries: 2, backupShare: 0.4 },
  { primaries: 4, backupShare: 0.1 },
])(
  "with source_hash, only the keys of a failed primary move to the backup ($primaries primaries)",
  (layout) => {
    const ownersWhile = (failing: string) => {
      const primaries = Array.from({ length: layout.primaries }, (_, i) =>
        endpointNamed(`p${i}`, { state: `p${i}` === failing ? "unhealthy" : "healthy" }),
      );
      const endpoints = [...primaries, endpointNamed("backup", { priority: 1 })];
      const levels = selectLevels(endpoints.map((endpoint) => new EndpointLoad(endpoint)));
      const picker = new PolicyByLevel("source_hash").update(levels);
      return KEYS.map((key) => picker.pick(0, () => 0, key)?.endpoint.id);
    };
    const [before, after] = [ownersWhile(""), ownersWhile("p0")];
    expect(new Set(before.filter((id, i) => id !== after[i]))).toEqual(new Set(["p0"]));
    const share = after.filter((id) => id === "backup").length / KEYS.length;
    expect(share).toBeCloseTo(layout.backupShare, 1);
  },
);
