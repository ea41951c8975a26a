import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import { policyAccess } from "./policies.ts";
import { POLICY } from "./policy-kind.ts";

export const policies = {
  kinds: [POLICY],
  open: ({ guard, resources }: { guard: Guard; resources: Resources }) => ({
    api: policyAccess(guard, resources),
  }),
};
