import { POLICY } from "../policies/policy-kind.ts";
import { RIGHTS } from "../rights/rights-kind.ts";
import { WEIGHTS } from "../weights/weights-kind.ts";
import type { ResourceKind } from "./kind.ts";

/** Every kind of resource. Store, wire and command line need no other list. */
export const RESOURCE_KINDS: readonly ResourceKind[] = [POLICY, WEIGHTS, RIGHTS];
