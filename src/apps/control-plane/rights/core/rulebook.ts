import { ROUTE_KIND } from "../../../../routing/core/route-spec.ts";
import type { IdentityRole } from "../../../../shared/core/spiffe-id.ts";
import { isNamedBy, type RightsSubject } from "./subject.ts";

/** The verbs that a grant can give. The verb `identity` is reserved for operators. */
export const GRANTED_VERBS = [
  ...["watch", "list", "inspect"],
  ...["register", "deregister", "drain"],
  ...["policy", "admin", "tap"],
] as const;

export const QUOTA_NAMES = ["instances", "streams", "requestsPerSecond"] as const;

export type Quotas = Readonly<Record<(typeof QUOTA_NAMES)[number], number>>;

/** Ports whose clients cannot authenticate. */
export type UnauthenticatedPort = "dns" | "nacos";

type Optional<T> = { readonly [K in keyof T]?: T[K] | undefined };

export type RightsSpec = Optional<{
  grants: readonly { to: string[]; verbs: string[]; on: string[] }[];
  addresses: readonly { for: string[]; allow: string[] }[];
  quotas: readonly ({ for: string[] } & Optional<Quotas>)[];
  ports: Optional<Record<UnauthenticatedPort, string>>;
  discovery: "mesh" | "namespace";
}>;

/** In `service`, `*` means all services of the namespace. In `namespace`, `*` means all namespaces. */
export interface PermissionRequest {
  readonly verb: string;
  readonly namespace: string;
  readonly service: string;
  /** The resource kind, if the request concerns a resource. */
  readonly kind?: string;
}

const READING = ["watch", "list", "inspect"];

const EVERYWHERE: Readonly<Record<IdentityRole, readonly string[]>> = {
  operator: [...GRANTED_VERBS, "identity"],
  replica: READING,
  reader: READING,
  service: [],
};

const OWN_VERBS = ["register", "deregister", "drain"];

/** The verbs of the Kubernetes controller, which may also change resources of the kind Route. */
const CONTROLLER_VERBS = ["watch", "list", ...OWN_VERBS];

/** Large enough for the largest service, while one identity can use at most half of a replica's streams. */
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

export function roleText({ role, isController }: RightsSubject): string {
  return `the role ${isController ? "controller" : role}`;
}

export class Rulebook {
  readonly #specs: readonly RightsSpec[];
  readonly #grants;
  readonly #isDiscoveryNarrow: boolean;

  /** @param specs keyed by resource name */
  constructor(specs: ReadonlyMap<string, RightsSpec>) {
    const sorted = [...specs].sort(([a], [b]) => (a < b ? -1 : 1));
    this.#specs = sorted.map(([, spec]) => spec);
    this.#grants = sorted.flatMap(([name, { grants = [] }]) =>
      grants.map((grant, i) => ({ ...grant, rule: `grant ${i + 1} of Rights ${name}` })),
    );
    this.#isDiscoveryNarrow = this.#specs.some(({ discovery }) => discovery === "namespace");
  }

  /** Returns the name of the rule that allows the request; `undefined` if no rule does. */
  ruleFor(subject: RightsSubject, request: PermissionRequest): string | undefined {
    return this.#isInRole(subject, request) ? roleText(subject) : this.grantFor(subject, request);
  }

  grantFor(
    subject: RightsSubject,
    { verb, namespace, service }: PermissionRequest,
  ): string | undefined {
    const targets = ["*", `${namespace}/*`, `${namespace}/${service}`];
    return this.#grants.find(
      ({ to, verbs, on }) =>
        verbs.includes(verb) && on.some((one) => targets.includes(one)) && isNamedBy(to, subject),
    )?.rule;
  }

  /** Whether the subject has a role or any grant. */
  knows(subject: RightsSubject): boolean {
    return subject.role !== undefined || this.#grants.some(({ to }) => isNamedBy(to, subject));
  }

  /** Lists the subject's rights in words, starting with the rights of its role. */
  describe(subject: RightsSubject): { readonly right: string; readonly rule: string }[] {
    const granted = this.#grants
      .filter(({ to }) => isNamedBy(to, subject))
      .map(({ verbs, on, rule }) => ({ right: `${verbs.join(", ")} on ${on.join(", ")}`, rule }));
    const rule = roleText(subject);
    return [...this.describeRole(subject).map((right) => ({ right, rule })), ...granted];
  }

  describeRole({ role, services, isController }: RightsSubject): string[] {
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

  /** Returns the address patterns that the subject may use; `undefined` if no address rule matches the subject. */
  addressesOf(subject: RightsSubject): string[] | undefined {
    const rules = this.#specs
      .flatMap(({ addresses = [] }) => addresses)
      .filter((rule) => isNamedBy(rule.for, subject));
    return rules.length === 0 ? undefined : rules.flatMap(({ allow }) => allow);
  }

  /** If several rules match the subject, the highest value of each quota applies. */
  quotasOf(subject: RightsSubject): Quotas {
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

  /** Returns the identity of a port's clients. If several resources set it, the first in name order applies. */
  nameOfPort(port: UnauthenticatedPort): string | undefined {
    return this.#specs.find(({ ports }) => ports?.[port] !== undefined)?.ports?.[port];
  }

  #isInRole({ role, services, isController }: RightsSubject, request: PermissionRequest): boolean {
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
