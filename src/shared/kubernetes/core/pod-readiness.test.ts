import { expect, test } from "vitest";
import { AGENT_CONTAINER, type RunningPod, readinessOfPod } from "./pod-readiness.ts";

const spec = {
  containers: [{ name: "app" }],
  initContainers: [
    { name: "migrate" },
    { name: "logs", restartPolicy: "Always" },
    { name: AGENT_CONTAINER, restartPolicy: "Always" },
  ],
  readinessGates: [{ conditionType: "balancer" }],
};

const status = (app: boolean, logs: boolean, gate: string) => ({
  containerStatuses: [{ name: "app", ready: app }],
  initContainerStatuses: [{ name: "logs", ready: logs }],
  conditions: [{ type: "balancer", status: gate }],
});

test.each([
  [undefined, "not-ready", "logs"],
  [status(false, true, "True"), "not-ready", "app"],
  [status(true, false, "True"), "not-ready", "logs"],
  [status(true, true, "Unknown"), "gated", "balancer"],
  [status(true, true, "True"), "ready", "the pod ready"],
])(
  "a pod's readiness is derived from its containers and readiness gates, ignoring the agent (case %#)",
  (given, state, named) => {
    const pod = { metadata: { name: "p" }, spec, status: given } as RunningPod;
    expect(readinessOfPod(pod)).toEqual({ state, detail: expect.stringContaining(named) });
  },
);
