import { expect, test } from "vitest";
import {
  aProcess,
  aRegistry,
  mergeInstanceState,
} from "../../../test/support/registry/registry.ts";
import type { RegistrationId } from "../../shared/core/names.ts";
import { FINAL_GENERATION, type ProcessState } from "./instance-state.ts";
import { MAX_FORMER } from "./record.ts";

function ended(firstHlc: number, hlc: number): ProcessState {
  const end = { generation: FINAL_GENERATION, adoption: 0, reason: "evicted", hlc } as const;
  const registrationId = `r${firstHlc}` as RegistrationId;
  return aProcess({ registrationId }, { firstHlc, attachment: undefined, end });
}

test("trimming an instance's former processes keeps the process that ended last", () => {
  const record = mergeInstanceState(aRegistry(), aProcess());
  const former = Array.from({ length: MAX_FORMER + 2 }, (_, i) => ended(900 - i, 901 - i));
  const misdated = ended(1, 2_000);
  record.setFormer([record.process, ...former, misdated]);
  expect(record.former).toEqual([...former.slice(0, MAX_FORMER - 1), misdated]);
});
