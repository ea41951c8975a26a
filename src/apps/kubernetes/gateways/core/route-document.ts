import type { RouteSpec, RuleSpec } from "../../../../routing/core/route-spec.ts";
import type { TranslatedRoute } from "./rules.ts";

/** A resource holds 256 KiB. This limit leaves room for the final 404 rule with the hosts of up to 64 listeners. */
const MAX_BYTES = 236 * 1_024;

/** Bytes reserved per rule for a comma and a numeric name suffix. */
const SPARE_BYTES = 8;

interface Part {
  readonly hosts: readonly string[];
  readonly rules: readonly RuleSpec[];
  readonly bytes: number;
}

/** Builds one Weir Route from several Gateway API routes. Among equal matches, the route added first wins. */
export class WeirRouteBuilder {
  readonly #parts = new Map<TranslatedRoute, Part>();
  readonly #closedHosts: readonly string[];
  #bytes = 0;

  /** @param closedHosts hosts whose unmatched requests get 404 instead of falling through to a wider host's rules */
  constructor(closedHosts: readonly string[] = []) {
    this.#closedHosts = [...new Set([...closedHosts, "*"])];
  }

  get routes(): Iterable<TranslatedRoute> {
    return this.#parts.keys();
  }

  /** @returns a function that adds the route for these hosts; `undefined` if the document would be too large */
  prepare(route: TranslatedRoute, added: readonly string[]): (() => void) | undefined {
    const former = this.#parts.get(route);
    const hosts = [...new Set([...(former?.hosts ?? []), ...added])];
    const rules = hosts.length === 0 ? [] : route.rules.map((rule) => forHosts(rule, hosts));
    const bytes = byteCount(JSON.stringify(rules)) + SPARE_BYTES * rules.length;
    const total = this.#bytes - (former?.bytes ?? 0) + bytes;
    if (total > MAX_BYTES) return undefined;
    return () => {
      this.#parts.set(route, { hosts, rules, bytes });
      this.#bytes = total;
    };
  }

  spec(managedBy: string): RouteSpec {
    const last = forHosts({ name: "no-route", backends: [{ status: 404 }] }, this.#closedHosts);
    const taken = new Set<string>();
    const rules = [...[...this.#parts.values()].flatMap((part) => part.rules), last].map((rule) => {
      let name = rule.name ?? "";
      for (let n = 2; taken.has(name); n++) name = `${rule.name}-${n}`;
      taken.add(name);
      return { ...rule, name };
    });
    // The Gateway API forbids moving the traffic share of a backend without endpoints to other backends.
    return { managedBy, whenEmpty: "fail", rules };
  }
}

function forHosts(rule: RuleSpec, hosts: readonly string[]): RuleSpec {
  const { matches = [{}] } = rule;
  const each = hosts.flatMap((host) =>
    matches.map((one) => (host === "*" ? one : { host, ...one })),
  );
  return { ...rule, matches: each };
}

/** An upper bound of the text's UTF-8 length. */
function byteCount(text: string): number {
  return text.length + 2 * text.replace(/[ -~]/g, "").length;
}
