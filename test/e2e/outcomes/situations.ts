/** The failure situations that `e2e outcomes` tests. */

/** The behaviour that a request selects at the instance. `Flaky` fails the first attempt of each request. */
export type InstanceBehaviour = "Ok" | "Fail" | "Missing" | "Hang" | "Flaky";

export interface FailureSituation {
  readonly name: string;
  /** The behaviours that callers request, in a cycle. */
  readonly pattern: readonly InstanceBehaviour[];
  readonly resource?: { readonly kind: string; readonly spec: object };
  /** Whether the service's instances stop before the measurement. */
  readonly isGone?: boolean;
}

const RARE = { name: "all", perSecond: 0.01, burst: 1 };

export const FAILURE_SITUATIONS: readonly FailureSituation[] = [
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

export const OUTCOME_CALLER_KINDS = ["agent", "gateway", "library"] as const;

/** A test case with its own service: one combination of situation, protocol and kind of caller. */
export interface OutcomeTestCase {
  readonly service: string;
  readonly situation: FailureSituation;
  readonly protocol: "http1" | "grpc";
  readonly way: (typeof OUTCOME_CALLER_KINDS)[number];
}

export function outcomeTestCasesOf(ways: readonly OutcomeTestCase["way"][]): OutcomeTestCase[] {
  return ways.flatMap((way) =>
    FAILURE_SITUATIONS.flatMap((situation) =>
      (["http1", "grpc"] as const).map((protocol) => ({
        service: `${situation.name}-${protocol}-${way}`,
        situation,
        protocol,
        way,
      })),
    ),
  );
}
