import type { Principal } from "../../../ports/authorizer.ts";
import type { MeshEvent } from "../../../ports/mesh-event.ts";
import type {
  AdminService,
  ClusterStatus,
  ServerResources,
  ServerStatus,
} from "../../../ports/registry-service.ts";
import type { AdminViews } from "../admin/admin-views.ts";
import type { Page, PageRequest } from "../page.ts";
import type { Guard } from "../rights/guard.ts";
import type { AgentView } from "../watch/agent-views.ts";

/** Serves a replica's admin views to callers that have the `inspect` right. */
export class AdminAccess implements AdminService {
  readonly replicaId: string;
  readonly #guard: Guard;
  readonly #views: AdminViews;

  constructor(guard: Guard, views: AdminViews) {
    this.replicaId = views.replicaId;
    this.#guard = guard;
    this.#views = views;
  }

  agents(caller: Principal, page: PageRequest): Page<AgentView> {
    return this.#allowed(caller).agents(page);
  }

  status(caller: Principal): ServerStatus {
    return this.#allowed(caller).status();
  }

  resources(caller: Principal): ServerResources {
    return this.#allowed(caller).resources();
  }

  cluster(caller: Principal): ClusterStatus | undefined {
    return this.#allowed(caller).cluster();
  }

  events(caller: Principal, count: number): readonly MeshEvent[] {
    return this.#allowed(caller).events(count);
  }

  #allowed(caller: Principal): AdminViews {
    this.#guard.allowAll(caller, "inspect");
    return this.#views;
  }
}
