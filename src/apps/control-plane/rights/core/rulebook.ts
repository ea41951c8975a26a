import type { Role } from "../../../../core/identity/spiffe-id.ts";
import { ROUTE_KIND } from "../../../../core/routing/route-spec.ts";
import { isNamedBy, type Subject } from "./subject.ts";

/** The verbs that a grant can give. `identity` is the operators' alone. */
export const GRANTED_VERBS = [
  ...["watch", "list", "inspect"],
  ...["register", "deregister", "drain"],
  ...["policy", "admin", "tap"],
] as const;

export const QUOTA_NAMES = ["instances", "streams", "requestsPerSecond"] as const;

export type Quotas = Readonly<Record<(typeof QUOTA_NAMES)[number], number>>;

/** Ports whose clients cannot authenticate. */
export type OpenPort = "dns" | "nacos";

type Optional<T> = { readonly [K in keyof T]?: T[K] | undefined };

export type RightsSpec = Optional<{
  grants: readonly { to: string[]; verbs: string[]; on: string[] }[];
  addresses: readonly { for: string[]; allow: string[] }[];
  quotas: readonly ({ for: string[] } & Optional<Quotas>)[];
  ports: Optional<Record<OpenPort, string>>;
  discovery: "mesh" | "namespace";
}>;

/** `*` stands for all services of a namespace, or for all namespaces. */
export interface PermissionRequest {
  readonly verb: string;
  readonly namespace: string;
  readonly service: string;
  /** Of the resource, if it concerns one. */
  readonly kind?: string;
}

const READING = ["watch", "list", "inspect"];

/** What each role may do to all services. */
const EVERYWHERE: Readonly<Record<Role, readonly string[]>> = {
  operator: [...GRANTED_VERBS, "identity"],
  replica: READING,
  reader: READING,
  service: [],
};

const OWN_VERBS = ["register", "deregister", "drain"];

/** Besides these, it may change resources of the kind Route. */
const CONTROLLER_VERBS = ["watch", "list", ...OWN_VERBS];

/** The largest service still fits, and one identity takes at most half of a replica's streams. */
export const DEFAULT_QUOTAS: Quotas = {
  instances: 20_000,
  streams: 10_000,
  requestsPerSecond: 5_000,
};

const UNLIMITED: Quotas = {
  instances: Number.POSITIVE_INFINITY,
  streams: Number.POSITIVE_INFINITY,
  requestsPerSecond: Number.POSITIVE_INFINITY,
};

/** As refusals and the audit log name it. */
export function roleOf({ role, isController }: Subject): string {
  return `the role ${isController ? "controller" : role}`;
}

/** The roles, and all `Rights` resources together. */
export class Rulebook {
  readonly #specs: readonly RightsSpec[];
  readonly #grants;
  readonly #isDiscoveryNarrow: boolean;

  /** @param specs by the name of their resource */
  constructor(specs: ReadonlyMap<string, RightsSpec>) {
    const sorted = [...specs].sort(([a], [b]) => (a < b ? -1 : 1));
    this.#specs = sorted.map(([, spec]) => spec);
    this.#grants = sorted.flatMap(([name, { grants = [] }]) =>
      grants.map((grant, i) => ({ ...grant, rule: `grant ${i + 1} of Rights ${name}` })),
    );
    this.#isDiscoveryNarrow = this.#specs.some(({ discovery }) => discovery === "namespace");
  }

  /** The rule that allows it; `undefined` when none does. */
  ruleFor(subject: Subject, request: PermissionRequest): string | undefined {
    return this.#isInRole(subject, request) ? roleOf(subject) : this.grantFor(subject, request);
  }

  grantFor(subject: Subject, { verb, namespace, service }: PermissionRequest): string | undefined {
    const targets = ["*", `${namespace}/*`, `${namespace}/${service}`];
    return this.#grants.find(
      ({ to, verbs, on }) =>
        verbs.includes(verb) && on.some((one) => targets.includes(one)) && isNamedBy(to, subject),
    )?.rule;
  }

  /** Whether it has any right. */
  knows(subject: Subject): boolean {
    return subject.role !== undefined || this.#grants.some(({ to }) => isNamedBy(to, subject));
  }

  /** Its rights in words, those of its role first. */
  describe(subject: Subject): { readonly right: string; readonly rule: string }[] {
    const granted = this.#grants
      .filter(({ to }) => isNamedBy(to, subject))
      .map(({ verbs, on, rule }) => ({ right: `${verbs.join(", ")} on ${on.join(", ")}`, rule }));
    const rule = roleOf(subject);
    return [...this.describeRole(subject).map((right) => ({ right, rule })), ...granted];
  }

  describeRole({ role, services, isController }: Subject): string[] {
    if (role === undefined) return [];
    if (isController) return [`${CONTROLLER_VERBS.join(", ")} on *`, "policy on Routes"];
    if (role !== "service") return [`${EVERYWHERE[role].join(", ")} on *`];
    const namespaces = [...new Set(services.map((key) => `${key.split("/")[0]}/*`))].join(", ");
    return [
      `${OWN_VERBS.join(", ")} on ${services.join(", ")}`,
      `list on ${namespaces}`,
      `watch on ${this.#isDiscoveryNarrow ? namespaces : "*"}`,
    ];
  }

  /** The addresses that rules allow it; `undefined` when no rule names it. */
  addressesOf(subject: Subject): string[] | undefined {
    const rules = this.#specs
      .flatMap(({ addresses = [] }) => addresses)
      .filter((rule) => isNamedBy(rule.for, subject));
    return rules.length === 0 ? undefined : rules.flatMap(({ allow }) => allow);
  }

  /** Of several rules that name it, the highest value counts. */
  quotasOf(subject: Subject): Quotas {
    const rules = this.#specs
      .flatMap(({ quotas = [] }) => quotas)
      .filter((rule) => isNamedBy(rule.for, subject));
    const { role, isController } = subject;
    const isLimited = role === "service" || (role === "reader" && !isController);
    const quotas = { ...(isLimited ? DEFAULT_QUOTAS : UNLIMITED) };
    for (const name of QUOTA_NAMES) {
      const values = rules.flatMap((rule) => rule[name] ?? []);
      if (values.length > 0) quotas[name] = Math.max(...values);
    }
    return quotas;
  }

  /** The name that a port acts as. Of several resources, the first by name counts. */
  nameOfPort(port: OpenPort): string | undefined {
    return this.#specs.find(({ ports }) => ports?.[port] !== undefined)?.ports?.[port];
  }

  #isInRole({ role, services, isController }: Subject, request: PermissionRequest): boolean {
    const { verb, namespace, service, kind } = request;
    if (role === undefined) return false;
    if (isController)
      return CONTROLLER_VERBS.includes(verb) || (verb === "policy" && kind === ROUTE_KIND);
    if (role !== "service") return EVERYWHERE[role].includes(verb);
    if (verb === "watch" && !this.#isDiscoveryNarrow) return true;
    if (verb === "watch" || verb === "list")
      return services.some((key) => key.startsWith(`${namespace}/`));
    return OWN_VERBS.includes(verb) && services.some((key) => key === `${namespace}/${service}`);
  }
}
