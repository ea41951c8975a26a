import type { MeshEvent } from "../../../api/mesh-event.ts";
import type {
  AdminService,
  ClusterStatus,
  ServerResources,
  ServerStatus,
} from "../../../api/registry-service.ts";
import { withReadableChanges } from "../../../diagnosis/incidents/explanation.ts";
import type { AgentView } from "../../../discovery/watch/agent-views.ts";
import type { Page, PageRequest } from "../../../registry/page.ts";
import type { ResourceName } from "../../../shared/core/resource.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { AdminViews } from "../admin/admin-views.ts";
import { MAX_EVENTS } from "../events/mesh-events.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import { mayReadResource } from "./resource-access.ts";

export class AdminAccess implements AdminService {
  readonly replicaId: string;
  readonly #guard: Guard;
  readonly #views: AdminViews;
  readonly #resources: Resources;

  constructor(guard: Guard, views: AdminViews, resources: Resources) {
    this.replicaId = views.replicaId;
    this.#guard = guard;
    this.#views = views;
    this.#resources = resources;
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
    const isReadable = ({ resource }: MeshEvent): boolean =>
      resource === undefined || mayReadResource(this.#guard, caller, this.#resources, resource);
    return this.#allowed(caller).events(MAX_EVENTS).filter(isReadable).slice(0, count);
  }

  redacted<Problem extends { readonly what: string }>(
    caller: Principal,
    problems: readonly Problem[],
  ): Problem[] {
    const mayRead = (resource: ResourceName): boolean =>
      mayReadResource(this.#guard, caller, this.#resources, resource);
    return problems.map((one) => ({ ...one, what: withReadableChanges(one.what, mayRead) }));
  }

  #allowed(caller: Principal): AdminViews {
    this.#guard.allowAll(caller, "inspect");
    return this.#views;
  }
}
