import type { AdminRequest } from "../../../shared/http/admin-http.ts";
import { serviceFromQuery } from "../../../shared/http/admin-http.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { Guard } from "../rights/guard.ts";
import { rolloutService } from "./io/rollout-server.ts";
import { rolloutAccess } from "./rollout-access.ts";
import { ROLLOUT } from "./rollout-kind.ts";
import { Rollouts, type RolloutsOptions } from "./rollouts.ts";
import { routesPage } from "./routes-page.ts";

export const rollouts = {
  kinds: [ROLLOUT],
  open(parts: RolloutsOptions & { guard: Guard; sharedClock: Clock }) {
    const running = new Rollouts({ ...parts, clock: parts.sharedClock });
    const api = rolloutAccess({ ...parts, rollouts: running });
    const page = (request: AdminRequest) =>
      routesPage(api, parts.traffic, request.caller, serviceFromQuery(request));
    const grpc = () => [rolloutService(api)];
    return { api, running, grpc, pages: { "/routes": page }, stop: running.start() };
  },
};
