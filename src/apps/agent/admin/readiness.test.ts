import { expect, test } from "vitest";
import type { RegistrationView } from "../../../client/local-registration.ts";
import { whyNotServing } from "./readiness.ts";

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
