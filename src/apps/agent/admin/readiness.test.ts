import { expect, test } from "vitest";
import type { RegistrationView } from "../../../client/local-registration.ts";
import { whyNotServing, whyShutOut } from "./readiness.ts";

const SERVING: RegistrationView = {
  key: "default/orders/o-1",
  registrationId: "p1",
  generation: 1,
  detail: "",
  reason: "",
  health: "healthy",
  status: "registered",
  isAnnounced: true,
};

test.each<[Partial<RegistrationView>, string[]]>([
  [{}, []],
  [{ status: "refused" }, ["default/orders/o-1 is refused"]],
  [{ health: "unhealthy" }, ["default/orders/o-1 is unhealthy"]],
  [{ isAnnounced: false }, ["default/orders/o-1 has not reached the other replicas yet"]],
])("an instance with the state %j has these reasons for not serving: %j", (change, reasons) => {
  expect(whyNotServing([{ ...SERVING, ...change }])).toEqual(reasons);
});

test.each([
  [true, [], 1],
  [true, ["waiting"], 1],
  [true, ["waiting", "saved"], 0],
  [false, [], 0],
])(
  "an agent (refused: %s) with services from %j has %d reasons to be unready",
  (isRefused, origins, count) => {
    const watch = () => ({
      isConnected: false,
      isRefused,
      address: "",
      replicaId: "",
      problem: "",
    });
    const services = () => origins.map((origin) => ({ origin })) as never;
    expect(whyShutOut({ watch, services })).toHaveLength(count);
  },
);
