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
  /** The text with which every view must name the cause. */
  readonly cause?: RegExp;
}

const RARE = { name: "all", perSecond: 0.001, burst: 1 };

export const FAILURE_SITUATIONS: readonly FailureSituation[] = [
  {
    name: "access",
    cause: /access/,
    pattern: ["Ok"],
    resource: { kind: "Access", spec: { allow: [{ callers: ["billing"] }] } },
  },
  {
    name: "limited",
    cause: /limit:all/,
    pattern: ["Ok"],
    resource: { kind: "Limits", spec: { rates: [RARE] } },
  },
  {
    name: "limited-there",
    cause: /limit:all/,
    pattern: ["Ok"],
    resource: { kind: "Limits", spec: { rates: [{ ...RARE, at: "instances" }] } },
  },
  {
    name: "retried",
    pattern: ["Ok", "Ok", "Ok", "Ok", "Flaky"],
    resource: { kind: "Route", spec: { rules: [{ retries: { attempts: 2, on: [503] } }] } },
  },
  { name: "abandoned", cause: /Hang/, pattern: ["Ok", "Ok", "Hang"] },
  {
    name: "timed-out",
    cause: /timeout/,
    pattern: ["Ok", "Ok", "Hang"],
    resource: { kind: "Route", spec: { rules: [{ timeout: "1s" }] } },
  },
  { name: "method", cause: /\b500\b|INTERNAL/, pattern: ["Ok", "Ok", "Missing", "Fail"] },
  { name: "gone", cause: /no (healthy |usable )?instance/, pattern: ["Ok"], isGone: true },
  { name: "healthy", pattern: ["Ok", "Ok", "Missing"] },
];

export const OUTCOME_CALLER_KINDS = ["agent", "gateway", "library"] as const;

const TRAFFIC_SHAPES = ["steady", "bursts", "sparse"] as const;

/** A test case with its own service: one combination of situation, protocol, kind of caller and traffic shape. */
export interface OutcomeTestCase {
  readonly service: string;
  readonly situation: FailureSituation;
  readonly protocol: "http1" | "grpc";
  readonly way: (typeof OUTCOME_CALLER_KINDS)[number];
  readonly shape: (typeof TRAFFIC_SHAPES)[number];
}

export function outcomeTestCasesOf(ways: readonly OutcomeTestCase["way"][]): OutcomeTestCase[] {
  return ways.flatMap((way) =>
    FAILURE_SITUATIONS.flatMap((situation) =>
      (["http1", "grpc"] as const).flatMap((protocol) =>
        TRAFFIC_SHAPES.map((shape) => ({
          // The name omits the situation, so that a view cannot appear to name the cause by naming the service.
          service: `s${FAILURE_SITUATIONS.indexOf(situation)}-${protocol}-${way}-${shape}`,
          situation,
          protocol,
          way,
          shape,
        })),
      ),
    ),
  );
}
