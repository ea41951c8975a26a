/** Judges the output of `weir check` by the names in it. It knows no check id, and no wording beyond the kinds of resources. */

export interface Finding {
  readonly id: string;
  readonly severity: string;
  readonly subject: string;
  readonly what: string;
}

/** Everything that a finding could blame. An instance is named `SERVICE-NUMBER`. */
export interface Parties {
  readonly services: readonly string[];
  readonly machines: readonly { readonly name: string; readonly ip: string }[];
}

/** What was injected. */
export interface Cause {
  /** The services, instances or machines of which the finding must blame at least one. */
  readonly culprits: readonly string[];
  /** Other parties that the subject may name beside a culprit, such as the machine of a faulty instance. */
  readonly context?: readonly string[];
  /** The finding must contain all names of one of these lists, such as a method, a version or the kind of a resource. */
  readonly details?: readonly (readonly string[])[];
  /** Healthy siblings of a faulty instance. The finding may mention them for comparison, but not before the culprit. */
  readonly siblings?: readonly string[];
  /** Instances that share the fault, so that a finding must not single out some of them. */
  readonly equals?: readonly string[];
}

export type Verdict =
  | { readonly outcome: "cause first" | "missed" }
  | { readonly outcome: "wrong"; readonly reason: string };

/** Returns the errors and warnings that the earlier check did not report. */
export function newProblems(before: readonly Finding[], after: readonly Finding[]): Finding[] {
  const isProblem = ({ severity }: Finding): boolean =>
    severity === "error" || severity === "warning";
  const keyOf = ({ id, severity, subject }: Finding): string => `${id} ${severity} ${subject}`;
  const known = new Set(before.map(keyOf));
  return after.filter((finding) => isProblem(finding) && !known.has(keyOf(finding)));
}

/** @param before the findings from before the fault */
export function judgeIncident(
  first: Finding | undefined,
  before: readonly Finding[],
  cause: Cause,
  parties: Parties,
): Verdict {
  if (first === undefined || newProblems(before, [first]).length === 0)
    return { outcome: "missed" };
  const { culprits, context = [], details = [[]] } = cause;
  const inSubject = partiesIn(first.subject, parties);
  const inText = partiesIn(first.what, parties);
  // A subject such as "network" names no service, instance or machine, so the text's first one counts instead.
  const blamed = inSubject.length > 0 ? inSubject : inText.slice(0, 1);
  const innocent = blamed.filter((one) => !culprits.includes(one) && !context.includes(one));
  if (innocent.length > 0) return { outcome: "wrong", reason: `blames ${innocent.join(", ")}` };
  if (!blamed.some((one) => culprits.includes(one)))
    return { outcome: "wrong", reason: `does not blame ${culprits.join(" or ")}` };
  const misnamed = misnamedInstance([...inSubject, ...inText], cause);
  if (misnamed !== undefined) return { outcome: "wrong", reason: `singles out ${misnamed}` };
  const isNamed = (name: string): boolean =>
    isParty(name, parties)
      ? [...inSubject, ...inText].includes(name)
      : new RegExp(`\\b${RegExp.escape(name)}s?\\b`, "i").test(`${first.subject} ${first.what}`);
  if (details.some((names) => names.every(isNamed))) return { outcome: "cause first" };
  const wanted = details.map((names) => names.join(" and ")).join(", or ");
  return { outcome: "wrong", reason: `does not name ${wanted}` };
}

function misnamedInstance(
  named: readonly string[],
  { culprits, siblings = [], equals = [] }: Cause,
): string | undefined {
  const first = named.find(
    (one) => siblings.includes(one) || (culprits.includes(one) && /-\d+$/.test(one)),
  );
  if (first !== undefined && siblings.includes(first)) return first;
  const listed = equals.filter((one) => named.includes(one));
  return listed.length < equals.length ? listed[0] : undefined;
}

function isParty(name: string, parties: Parties): boolean {
  return partiesIn(name, parties).length > 0;
}

/**
 * Returns the parties in the order of the text, with machines by name. `HOST:PORT` is one agent or instance, so it does not
 * name the machine.
 */
function partiesIn(text: string, { services, machines }: Parties): string[] {
  const hosts = machines.flatMap(({ name, ip }) => [name, RegExp.escape(ip)]).join("|");
  const pattern = `\\b(?:(?:${services.join("|")})(?:-\\d+)?|(?:${hosts})(?::\\w+)?)\\b`;
  return Array.from(
    text.toLowerCase().matchAll(new RegExp(pattern, "g")),
    ([word]) => machines.find(({ ip }) => ip === word)?.name ?? word,
  );
}
