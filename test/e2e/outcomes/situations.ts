/** What the callers of `e2e outcomes` meet. */

/** What a request asks of its instance. `Flaky` fails the first attempt of each request. */
export type Behaviour = "Ok" | "Fail" | "Missing" | "Hang" | "Flaky";

export interface Situation {
  readonly name: string;
  /** Callers send these in turn. */
  readonly pattern: readonly Behaviour[];
  readonly resource?: { readonly kind: string; readonly spec: object };
  /** Its instances stop before the measurement. */
  readonly isGone?: boolean;
}

const RARE = { name: "all", perSecond: 0.01, burst: 1 };

export const SITUATIONS: readonly Situation[] = [
  {
    name: "access",
    pattern: ["Ok"],
    resource: { kind: "Access", spec: { allow: [{ callers: ["billing"] }] } },
  },
  { name: "limited", pattern: ["Ok"], resource: { kind: "Limits", spec: { rates: [RARE] } } },
  {
    name: "limited-there",
    pattern: ["Ok"],
    resource: { kind: "Limits", spec: { rates: [{ ...RARE, at: "instances" }] } },
  },
  {
    name: "retried",
    pattern: ["Ok", "Ok", "Ok", "Ok", "Flaky"],
    resource: { kind: "Route", spec: { rules: [{ retries: { attempts: 2, on: [503] } }] } },
  },
  { name: "abandoned", pattern: ["Ok", "Ok", "Hang"] },
  {
    name: "timed-out",
    pattern: ["Ok", "Ok", "Hang"],
    resource: { kind: "Route", spec: { rules: [{ timeout: "1s" }] } },
  },
  { name: "method", pattern: ["Ok", "Ok", "Missing", "Fail"] },
  { name: "gone", pattern: ["Ok"], isGone: true },
];

export const WAYS = ["agent", "gateway", "library"] as const;

/** One situation in one protocol by one way, with a service of its own. */
export interface Cell {
  readonly service: string;
  readonly situation: Situation;
  readonly protocol: "http1" | "grpc";
  readonly way: (typeof WAYS)[number];
}

export function cellsOf(ways: readonly Cell["way"][]): Cell[] {
  return ways.flatMap((way) =>
    SITUATIONS.flatMap((situation) =>
      (["http1", "grpc"] as const).map((protocol) => ({
        service: `${situation.name}-${protocol}-${way}`,
        ...{ situation, protocol, way },
      })),
    ),
  );
}
