import { expect, test } from "vitest";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import { failureAdvice } from "./failures.ts";

function decision(service: string, timeoutMs?: number, earlier?: RoutingDecision): RoutingDecision {
  return {
    rules: { service },
    rule: { name: "t", handling: { timeoutMs } },
    earlier,
  } as RoutingDecision;
}

test("the advice in a timeout error names the rule that set the timeout", () => {
  const passedOn = decision("default/web", undefined, decision("default/edge", 500));
  expect(failureAdvice("timed-out", passedOn)).toContain("the rule t in the Route of default/edge");
  expect(failureAdvice("timed-out", decision("default/web"))).toContain("the service's timeout");
});
