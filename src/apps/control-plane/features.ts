import type { GrpcService } from "../../io/grpc/server/server.ts";
import type { CleanupStack } from "../../lifecycle/cleanup-stack.ts";
import type { AdminRoutes } from "../../ports/admin-http.ts";
import type { Log } from "../../ports/log.ts";
import { backups } from "./backup/feature.ts";
import type { ServerConfig } from "./config.ts";
import { gateways } from "./gateways/feature.ts";
import { identity } from "./identity/feature.ts";
import { limits } from "./limits/feature.ts";
import { ownNats } from "./own-nats/feature.ts";
import { policies } from "./policies/feature.ts";
import type { ResourceKind } from "./resources/kind.ts";
import { rights } from "./rights/feature.ts";
import { rollouts } from "./rollouts/feature.ts";
import { routes } from "./routes/feature.ts";
import { serviceAccess } from "./service-access/feature.ts";
import { taps } from "./taps/feature.ts";
import { weights } from "./weights/feature.ts";
import { xds } from "./xds/feature.ts";

/** The `feature.ts` of a folder. It imports nothing from here, and names the parts of a replica that it needs. */
interface Feature {
  readonly kinds?: readonly ResourceKind[];
  /** Validates and completes the settings, before any feature changes anything. The result is added to the context. */
  configure?(context: StartContext): Promise<object>;
  /** Starts what must run before the replica, and registers its stop with `cleanup`. The result is added to the context and the parts. */
  start?(context: StartContext): Promise<object>;
  open?(parts: never): OpenFeature;
}

/** What every start-up step receives, in addition to the results of the earlier steps. */
export interface StartContext {
  readonly config: ServerConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Log;
  readonly cleanup: CleanupStack;
}

interface OpenFeature {
  /** For other protocols, as `access.NAME`. Each call first checks its caller's rights. */
  readonly api: unknown;
  grpc?(): readonly GrpcService[];
  readonly pages?: AdminRoutes;
  stop?(): void;
}

/** The one list of features. Features start, and agents receive resources, in this order. */
const FEATURES = {
  identity,
  ownNats,
  policies,
  limits,
  weights,
  serviceAccess,
  rights,
  routes,
  rollouts,
  xds,
  backups,
  gateways,
  taps,
} satisfies Record<string, Feature>;

export const RESOURCE_KINDS: readonly ResourceKind[] = Object.values<Feature>(FEATURES).flatMap(
  ({ kinds = [] }) => kinds,
);

type Listed = typeof FEATURES;
type Opener = {
  [Name in keyof Listed as Listed[Name] extends { open: unknown }
    ? Name
    : never]: Listed[Name] extends { open: infer Open extends (parts: never) => OpenFeature }
    ? Open
    : never;
};

/** All that any feature needs. */
type Parts = Opener[keyof Opener] extends (parts: infer Needed) => unknown ? Needed : never;

export interface Features {
  readonly open: { readonly [Name in keyof Opener]: ReturnType<Opener[Name]> };
  readonly apis: { readonly [Name in keyof Opener]: ReturnType<Opener[Name]>["api"] };
  readonly pages: AdminRoutes;
  grpc(): GrpcService[];
  stop(): void;
}

type StartResults = {
  [Name in keyof Listed]: Listed[Name] extends { start(context: never): Promise<infer Result> }
    ? (result: Result) => void
    : never;
}[keyof Listed];

/** The context with the results of all `start` functions. */
export type StartedFeatures = StartContext &
  ([StartResults] extends [(result: infer All) => void] ? All : never);

/** Runs the start-up steps of all features. Simulations skip these steps, which use the real file system and network. @throws MeshError */
export async function startFeatures(given: StartContext): Promise<StartedFeatures> {
  const context = { ...given };
  for (const step of ["configure", "start"] as const) {
    for (const feature of Object.values<Feature>(FEATURES))
      Object.assign(context, await feature[step]?.(context));
  }
  return context as StartedFeatures;
}

export function openFeatures(parts: Parts): Features {
  const opened = Object.entries<Feature>(FEATURES).flatMap(([name, { open }]) =>
    open === undefined ? [] : [[name, open(parts as never)] as const],
  );
  const all = opened.map(([, feature]) => feature);
  return {
    open: Object.fromEntries(opened) as Features["open"],
    apis: Object.fromEntries(opened.map(([name, { api }]) => [name, api])) as Features["apis"],
    pages: Object.assign({}, ...all.map(({ pages }) => pages)),
    grpc: () => all.flatMap((feature) => feature.grpc?.() ?? []),
    stop() {
      for (const feature of all) feature.stop?.();
    },
  };
}
