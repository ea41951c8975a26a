import { expect, test } from "vitest";
import type { Decision } from "../../routing/core/decide.ts";
import { adviceFor } from "./failures.ts";

function decision(service: string, timeoutMs?: number, earlier?: Decision): Decision {
  return { rules: { service }, rule: { name: "t", handling: { timeoutMs } }, earlier } as Decision;
}

test("the advice in a timeout error names the rule that set the timeout", () => {
  const passedOn = decision("default/web", undefined, decision("default/edge", 500));
  expect(adviceFor("timed-out", passedOn)).toContain("the rule t in the Route of default/edge");
  expect(adviceFor("timed-out", decision("default/web"))).toContain("the service's timeout");
});
