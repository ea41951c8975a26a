import { AUTHORITY } from "./identity/authority-store.ts";
import { LIMITS } from "./limits/limits-kind.ts";
import { POLICY } from "./policies/policy-kind.ts";
import type { ResourceKind } from "./resources/kind.ts";
import { RIGHTS } from "./rights/rights-kind.ts";
import { ROLLOUT } from "./rollouts/rollout-kind.ts";
import { ROUTE } from "./routes/route-kind.ts";
import { ACCESS } from "./service-access/access-kind.ts";
import { BACKEND_TLS } from "./service-access/backend-tls-kind.ts";
import { WEIGHTS } from "./weights/weights-kind.ts";

/** Every kind of resource. Store, wire and command line need no other list. */
export const RESOURCE_KINDS: readonly ResourceKind[] = [
  AUTHORITY,
  POLICY,
  LIMITS,
  WEIGHTS,
  ACCESS,
  BACKEND_TLS,
  RIGHTS,
  ROUTE,
  ROLLOUT,
];
