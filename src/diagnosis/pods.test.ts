import { expect, it } from "vitest";
import { anInstance } from "../../test/support/registry/builders.ts";
import { ACCESS_RULES } from "./access-rules.ts";
import type { MeshFacts } from "./facts.ts";
import { SERVICE_RULES } from "./service-rules.ts";

function fixes(id: string, bypassCount = 0): string[] | undefined {
  const instance = anInstance({ id: "p1", metadata: new Map([["kubernetes.pod", "p1"]]) });
  const instances = [{ instance, state: "unhealthy" }];
  const openPorts = ["p1 at 0.0.0.0:80", "deleted at 0.0.0.0:80"];
  const facts = {
    target: { flags: "" },
    services: [{ namespace: "default", name: "orders", instances }],
    callers: [{ namespace: "default", service: "orders", openPorts, bypassCount }],
  } as unknown as MeshFacts;
  const rule = [...ACCESS_RULES, ...SERVICE_RULES].find((one) => one.id === id);
  return rule?.find(facts, 0)?.map(({ what, fix }) => `${what} ${fix}`);
}

it("an open application port of a pod is reported only if the service refuses callers", () => {
  expect(fixes("program-port-open")).toEqual([]);
  expect(fixes("program-port-open", 1)).toEqual([
    expect.stringMatching(/to p1 at 0.0.0.0:80, unless .* weir.mesh.direct-access/),
  ]);
});

it("the advice for an unhealthy pod is to run kubectl describe", () => {
  expect(fixes("service-without-endpoints")?.[0]).toContain("kubectl -n default describe pod p1");
});
