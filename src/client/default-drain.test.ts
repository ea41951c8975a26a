import { expect, test } from "vitest";
import { defaultListWaitMs } from "./default-drain.ts";

test.each([
  { where: "on a machine", env: {}, isStoppedByDocker: false, ms: 120_000 },
  {
    where: "in a pod",
    env: { KUBERNETES_SERVICE_HOST: "a" },
    isStoppedByDocker: false,
    ms: 20_000,
  },
  { where: "in a container", env: {}, isStoppedByDocker: true, ms: 7_500 },
])("$where, a drain waits $ms ms for cached lists", ({ env, isStoppedByDocker, ms }) => {
  expect(defaultListWaitMs(env, isStoppedByDocker)).toBe(ms);
});
