import type { ServiceKey } from "../../shared/core/names.ts";
import { normalizePath } from "../../shared/core/normal-path.ts";
import {
  type AccessRule,
  type AccessSpec,
  patternsCovering,
  readAccessSpec,
} from "./access-rules.ts";

/**
 * A set of rules, with one bit for each position in the list. A request is allowed if the sets of its caller, method
 * and path intersect. A table for each caller would instead grow with the product of callers and paths.
 */
export type RuleSet = bigint;

/** Matches requests against a list of access rules, at a cost that barely depends on the length of the list. */
export class AccessIndex {
  /** The set of all rules. */
  readonly all: RuleSet;
  readonly #callers = new Map<string, RuleSet>();
  readonly #methods = new Map<string, RuleSet>();
  readonly #exactPaths = new Map<string, RuleSet>();
  readonly #prefixes = new Map<string, RuleSet>();
  /** The lengths of the prefixes, the shortest first. */
  readonly #prefixLengths: readonly number[];
  #anonymous: RuleSet = 0n;
  #anyMethod: RuleSet = 0n;
  #anyPath: RuleSet = 0n;

  constructor(rules: readonly AccessRule[]) {
    this.all = (1n << BigInt(rules.length)) - 1n;
    for (const [position, rule] of rules.entries()) this.#add(rule, 1n << BigInt(position));
    for (const [method, named] of this.#methods) this.#methods.set(method, named | this.#anyMethod);
    const lengths = new Set(this.#prefixes.keys().map(({ length }) => length));
    this.#prefixLengths = [...lengths].sort((a, b) => a - b);
  }

  /** @param id the caller's verified SPIFFE ID; `""` if it has none */
  rulesFor(id: string, service: ServiceKey): RuleSet {
    if (id === "") return this.#anonymous;
    let rules = 0n;
    for (const pattern of patternsCovering(id, service)) rules |= this.#callers.get(pattern) ?? 0n;
    return rules;
  }

  /**
   * Matches a request against the rules for its caller.
   * @param target the path with its query; `""` for a TCP connection, which no rule with methods or paths matches
   * @returns the target to forward, normalised if only rules with paths match; `undefined` if no rule matches
   */
  match(own: RuleSet, method: string, target: string): string | undefined {
    const rules = own & (target === "" ? this.#anyMethod : this.#allowing(method));
    if ((rules & this.#anyPath) !== 0n) return target;
    const queryAt = target.includes("?") ? target.indexOf("?") : target.length;
    const path = normalizePath(target.slice(0, queryAt));
    return path !== undefined && this.#lists(rules, path)
      ? path + target.slice(queryAt)
      : undefined;
  }

  /** Whether one rule allows the method for every path that `pattern` matches. @param method `""` for all methods */
  covers(method: string, pattern: string): boolean {
    const rules = this.#allowing(method);
    return (rules & this.#anyPath) !== 0n || this.#lists(rules, pattern);
  }

  #allowing(method: string): RuleSet {
    return this.#methods.get(method) ?? this.#anyMethod;
  }

  #lists(rules: RuleSet, path: string): boolean {
    if (intersects(rules, this.#exactPaths.get(path))) return true;
    for (const length of this.#prefixLengths) {
      if (length > path.length) break;
      if (intersects(rules, this.#prefixes.get(path.slice(0, length)))) return true;
    }
    return false;
  }

  #add({ callers = [], anonymous, methods, paths }: AccessRule, rule: RuleSet): void {
    if (anonymous === true) this.#anonymous |= rule;
    if (methods === undefined) this.#anyMethod |= rule;
    if (paths === undefined) this.#anyPath |= rule;
    for (const caller of callers) addRule(this.#callers, caller, rule);
    for (const method of methods ?? []) addRule(this.#methods, method, rule);
    for (const path of paths ?? []) {
      if (path.endsWith("*")) addRule(this.#prefixes, path.slice(0, -1), rule);
      else addRule(this.#exactPaths, path, rule);
    }
  }
}

export interface IndexedAccess extends Omit<AccessSpec, "allow"> {
  /** `undefined` if every caller is allowed. */
  readonly allow: AccessIndex | undefined;
}

/** @returns `undefined` if `readAccessSpec` rejects the spec */
export function readIndexedAccess(json: string): IndexedAccess | undefined {
  const spec = readAccessSpec(json);
  return spec && { ...spec, allow: spec.allow && new AccessIndex(spec.allow) };
}

/** Returns the positions of the first `count` rules of a set. */
export function firstPositions(rules: RuleSet, count: number): number[] {
  const digits = rules.toString(2);
  const positions: number[] = [];
  for (let at = digits.lastIndexOf("1"); at >= 0 && positions.length < count;) {
    positions.push(digits.length - 1 - at);
    at = at === 0 ? -1 : digits.lastIndexOf("1", at - 1);
  }
  return positions;
}

function addRule(sets: Map<string, RuleSet>, key: string, rule: RuleSet): void {
  const known = sets.get(key);
  // The keys that only this rule names share one number, which saves most of the memory.
  sets.set(key, known === undefined ? rule : known | rule);
}

function intersects(one: RuleSet, other: RuleSet | undefined): boolean {
  return other !== undefined && (one & other) !== 0n;
}
