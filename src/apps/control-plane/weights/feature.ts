import type { Discovery } from "../discovery/discovery.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import { weightService } from "./io/weight-server.ts";
import { weightAccess } from "./weight-access.ts";
import { WEIGHTS } from "./weights-kind.ts";

export const weights = {
  kinds: [WEIGHTS],
  open(parts: { guard: Guard; resources: Resources; discovery: Discovery }) {
    const api = weightAccess(parts.guard, parts.resources, parts.discovery);
    return { api, grpc: () => [weightService(api)] };
  },
};
