import { isDeepStrictEqual } from "node:util";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { ignoreMeshError, MeshError } from "../../../shared/core/mesh-error.ts";
import type { KubernetesKind, KubernetesObject } from "../../../shared/kubernetes/core/object.ts";
import type { ControllerDependencies } from "../controller-part.ts";
import { API_SERVER_SERVICE, clusterNameOf } from "../core/cluster-name.ts";
import type { ClusterSnapshot } from "./cluster-view.ts";
import type { GatewayPlan } from "./core/attachment.ts";
import { WATCHED_KINDS } from "./core/kinds.ts";
import { portRouteKey, workloadName } from "./core/names.ts";
import { type ConditionProblem, keyOf } from "./core/objects.ts";
import { gatewayClassStatus, gatewayStatus, routeStatus } from "./core/status.ts";
import {
  type GatewayTranslation,
  routeConflictProblem,
  translateCluster,
} from "./core/translate.ts";
import { GatewayProvisioner, type ProvisionerSettings } from "./provisioner.ts";
import { checkRule, readRoutes, writeRoutes } from "./weir-routes.ts";

const PARALLEL_WRITES = 8;

export interface ReconcilerSettings extends ProvisionerSettings {
  readonly clusterName: string | undefined;
  /** Receives the Services that the Routes reference, before the Routes are written. */
  readonly need: (services: ReadonlySet<string>) => Promise<void>;
}

/** Reconciles Weir Routes, Gateway workloads and statuses with one cluster snapshot. Writes only the differences. */
export class GatewayReconciler {
  readonly #settings: ReconcilerSettings;
  readonly #deps: ControllerDependencies;
  readonly #provisioner: GatewayProvisioner;

  constructor(settings: ReconcilerSettings, deps: ControllerDependencies) {
    this.#settings = settings;
    this.#deps = deps;
    this.#provisioner = new GatewayProvisioner(settings, deps);
  }

  /** @returns the translation, and the non-fatal failures. @throws MeshError if a call to Weir's control plane fails */
  async reconcile(
    snapshot: ClusterSnapshot,
    weir: ControlPlaneApi,
  ): Promise<{ translation: GatewayTranslation; failures: unknown[] }> {
    const { controllerName, clusterName, need } = this.#settings;
    const { checkCertificate } = this.#deps;
    const uid = snapshot.services.get(API_SERVER_SERVICE)?.metadata.uid;
    const managedBy = `${controllerName} in ${clusterNameOf(clusterName, uid)}`;
    const stored = await readRoutes(weir, managedBy);
    const translation = translateCluster(snapshot, {
      controllerName,
      managedBy,
      checkCertificate,
      foreign: stored.foreign,
      checkRule,
    });
    await need(translation.services);
    const refused = await writeRoutes(weir, stored, translation.documents, this.#deps.log);
    const problemOf = (key: string): ConditionProblem | undefined => {
      const message = refused.get(key);
      if (message !== undefined) return { reason: "Pending", message };
      return stored.foreign.has(key) ? routeConflictProblem(key) : undefined;
    };
    const now = new Date(this.#deps.clock.wallMs()).toISOString().replace(/\.\d+/, "");
    const failures: unknown[] = [...refused.values()];
    const tasks = [
      ...translation.classes.map(
        (one) => () => this.#report(WATCHED_KINDS.GatewayClass, one, gatewayClassStatus(one, now)),
      ),
      ...translation.gateways.map((plan) => () => this.#serve(plan, snapshot, problemOf, now)),
      ...[...translation.verdicts].map(([route, verdicts]) => () => {
        const told = verdicts.map((one) => {
          const key = `${route.metadata.namespace}/${one.parentRef.name}`;
          return one.parentRef.kind === "Service"
            ? { ...one, refusal: one.refusal ?? problemOf(key) }
            : one;
        });
        const status = routeStatus(route, told, controllerName, now);
        return this.#report(WATCHED_KINDS[route.kind], route, status);
      }),
      () => this.#provisioner.removeAbandoned(snapshot),
    ].values();
    const work = async () => {
      for (const task of tasks) await task().catch((error: unknown) => failures.push(error));
    };
    await Promise.all(Array.from({ length: PARALLEL_WRITES }, work));
    return { translation, failures };
  }

  async #serve(
    plan: GatewayPlan,
    snapshot: ClusterSnapshot,
    problemOf: (route: string) => ConditionProblem | undefined,
    now: string,
  ): Promise<void> {
    const { gateway, documents } = plan;
    const failure = await this.#provisioner.provision(plan, snapshot).catch((error: unknown) => {
      // A write conflict is retried, and is not reported in the Gateway's status.
      if (!(error instanceof MeshError) || error.code === "ETAG_MISMATCH") throw error;
      return error;
    });
    const key = `${gateway.metadata.namespace}/${workloadName(gateway)}`;
    const routes = [...documents.keys()].map((port) => problemOf(portRouteKey(gateway, port)));
    const provisioned =
      failure instanceof MeshError
        ? {
            deployment: undefined,
            service: snapshot.services.get(key),
            problem: { reason: "NoResources", message: failure.message },
          }
        : { ...failure, problem: routes.find((one) => one !== undefined) };
    await this.#report(WATCHED_KINDS.Gateway, gateway, gatewayStatus(plan, provisioned, now));
    if (failure instanceof MeshError)
      throw new Error(`Gateway ${keyOf(gateway)}: ${failure.message}`);
  }

  /** Writes an object's status with compare-and-set, so that another controller's changes are not lost. */
  async #report(
    kind: KubernetesKind,
    { metadata, status: former = {} }: KubernetesObject & { readonly status?: object },
    status: object,
  ): Promise<void> {
    const stored = new Map(Object.entries(former));
    if (
      Object.entries(status).every(([name, list]) =>
        isDeepStrictEqual(stored.get(name) ?? [], list),
      )
    )
      return;
    const body = { metadata: { resourceVersion: metadata.resourceVersion }, status };
    // If the object has changed or was deleted, its watch event triggers another reconciliation.
    const ignoreOutdated = ignoreMeshError("ETAG_MISMATCH", "RESOURCE_NOT_FOUND");
    await this.#deps.kubernetes.patch(kind, metadata, body, "status").catch(ignoreOutdated);
  }
}
