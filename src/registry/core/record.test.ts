import { expect, test } from "vitest";
import {
  aProcessState,
  aRegistry,
  mergeInstanceState,
} from "../../../test/support/registry/registry.ts";
import type { RegistrationId } from "../../shared/core/names.ts";
import { FINAL_GENERATION, type ProcessState } from "./instance-state.ts";
import { MAX_FORMER_PROCESSES } from "./record.ts";

function ended(firstHlc: number, hlc: number): ProcessState {
  const end = { generation: FINAL_GENERATION, adoption: 0, reason: "evicted", hlc } as const;
  const registrationId = `r${firstHlc}` as RegistrationId;
  return aProcessState({ registrationId }, { firstHlc, attachment: undefined, end });
}

test("when an instance's process history is trimmed, the process that ended last is kept", () => {
  const record = mergeInstanceState(aRegistry(), aProcessState());
  const former = Array.from({ length: MAX_FORMER_PROCESSES + 2 }, (_, i) =>
    ended(900 - i, 901 - i),
  );
  const misdated = ended(1, 2_000);
  record.setFormer([record.process, ...former, misdated]);
  expect(record.former).toEqual([...former.slice(0, MAX_FORMER_PROCESSES - 1), misdated]);
});
