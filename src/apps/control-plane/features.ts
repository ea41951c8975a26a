import type { GrpcService } from "../../shared/grpc/server/server.ts";
import type { AdminRoutes } from "../../shared/http/admin-http.ts";
import type { Log } from "../../shared/log/log.ts";
import type { CleanupStack } from "../../shared/process/cleanup-stack.ts";
import { alarms } from "./alarms/feature.ts";
import { backups } from "./backup/feature.ts";
import { compat } from "./compat/feature.ts";
import type { ServerConfig } from "./config.ts";
import { externalServices } from "./external-services/feature.ts";
import { gateways } from "./gateways/feature.ts";
import { identity } from "./identity/feature.ts";
import { limits } from "./limits/feature.ts";
import { maintenance } from "./maintenance/feature.ts";
import { mirrors } from "./mirrors/feature.ts";
import { ownNats } from "./own-nats/feature.ts";
import { policies } from "./policies/feature.ts";
import { regions } from "./regions/feature.ts";
import { regionTrust } from "./regions/trust/feature.ts";
import type { ResourceKind } from "./resources/kind.ts";
import { rights } from "./rights/feature.ts";
import { rollouts } from "./rollouts/feature.ts";
import { routes } from "./routes/feature.ts";
import { serviceAccess } from "./service-access/feature.ts";
import { status } from "./status/feature.ts";
import { taps } from "./taps/feature.ts";
import { weights } from "./weights/feature.ts";
import { xds } from "./xds/feature.ts";

/**
 * The shape of a folder's `feature.ts`. A feature does not import this file; it declares the replica parts it needs.
 * The steps run in this order, and later steps receive the results of earlier steps. Simulations run only `assemble`
 * and `open`, because the other steps use the real file system and network.
 */
interface Feature {
  readonly kinds?: readonly ResourceKind[];
  /** Validates and completes the settings, before any feature changes anything. */
  configure?(context: never): Promise<object>;
  /** Starts what must run before the replica, and registers its stop with `cleanup`. */
  start?(context: never): Promise<object>;
  /** Creates parts that must observe the registry before the saved state is restored. */
  assemble?(parts: never): object | undefined;
  /** Provides the feature's API when the replica has its saved state. */
  open?(parts: never): OpenFeature;
  /** Starts background work, before the ports open. */
  run?(context: never): Promise<object>;
  /** Opens further ports, after the gRPC and admin ports. */
  listen?(context: never): Promise<object>;
}

export interface StartContext {
  readonly config: ServerConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Log;
  readonly cleanup: CleanupStack;
}

interface OpenFeature {
  /** The API exposed to other protocols as `access.NAME`. Each call first checks the caller's rights. */
  readonly api: unknown;
  grpc?(): readonly GrpcService[];
  readonly pages?: AdminRoutes;
  stop?(): void;
  /** Ends the clients' streams, after the clients were told to reconnect elsewhere. */
  endStreams?(): void;
}

/** The one list of features. Features start, and agents receive resources, in this order. */
const FEATURES = {
  identity,
  ownNats,
  policies,
  limits,
  weights,
  serviceAccess,
  externalServices,
  rights,
  routes,
  rollouts,
  regions,
  regionTrust,
  mirrors,
  maintenance,
  xds,
  backups,
  gateways,
  taps,
  status,
  alarms,
  compat,
} satisfies Record<string, Feature>;

export const RESOURCE_KINDS: readonly ResourceKind[] = Object.values<Feature>(FEATURES).flatMap(
  ({ kinds = [] }) => kinds,
);

type Listed = typeof FEATURES;
type Step = Exclude<keyof Feature, "kinds">;

type StepFunction<Name extends Step> =
  Extract<Listed[keyof Listed], Record<Name, unknown>> extends Record<Name, infer Run>
    ? Run
    : never;

/** Everything that any feature needs for a step. */
type StepInput<Name extends Step> = [StepFunction<Name>] extends [(input: infer All) => unknown]
  ? All
  : never;

type ResultConsumer<Run> = Run extends (input: never) => infer Result
  ? Result extends object
    ? (result: Awaited<Result>) => void
    : never
  : never;

export type StepResults<Name extends Step> = [ResultConsumer<StepFunction<Name>>] extends [
  (result: infer All) => void,
]
  ? All
  : never;

type Opener = {
  [Name in keyof Listed as Listed[Name] extends { open: unknown }
    ? Name
    : never]: Listed[Name] extends { open: infer Open extends (parts: never) => OpenFeature }
    ? Open
    : never;
};

export interface OpenedFeatures {
  readonly open: { readonly [Name in keyof Opener]: ReturnType<Opener[Name]> };
  readonly apis: { readonly [Name in keyof Opener]: ReturnType<Opener[Name]>["api"] };
  readonly pages: AdminRoutes;
  grpc(): GrpcService[];
  stop(): void;
  endStreams(): void;
}

export type StartedFeatures = StartContext & StepResults<"configure"> & StepResults<"start">;

/** Runs one step of all features. @returns `given` with their results. @throws MeshError */
export async function runStep<
  Name extends Exclude<Step, "assemble" | "open">,
  Given extends StepInput<Name>,
>(step: Name, given: Given): Promise<Given & StepResults<Name>> {
  const context = { ...(given as object) };
  for (const feature of Object.values<Feature>(FEATURES))
    Object.assign(context, await feature[step]?.(context as never));
  return context as Given & StepResults<Name>;
}

export function assembleFeatures(parts: StepInput<"assemble">): StepResults<"assemble"> {
  const results = Object.values<Feature>(FEATURES).map(({ assemble }) =>
    assemble?.(parts as never),
  );
  return Object.assign({}, ...results);
}

export function openFeatures(parts: StepInput<"open">): OpenedFeatures {
  const opened = Object.entries<Feature>(FEATURES).flatMap(([name, { open }]) =>
    open === undefined ? [] : [[name, open(parts as never)] as const],
  );
  const all = opened.map(([, feature]) => feature);
  return {
    open: Object.fromEntries(opened) as OpenedFeatures["open"],
    apis: Object.fromEntries(
      opened.map(([name, { api }]) => [name, api]),
    ) as OpenedFeatures["apis"],
    pages: Object.assign({}, ...all.map(({ pages }) => pages)),
    grpc: () => all.flatMap((feature) => feature.grpc?.() ?? []),
    stop() {
      for (const feature of all) feature.stop?.();
    },
    endStreams() {
      for (const feature of all) feature.endStreams?.();
    },
  };
}
