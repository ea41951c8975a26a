import type { AllowedSkip } from "./results.ts";

/** The tests that CI may skip, each with its reason. Any other skipped test fails the run. */
export const ALLOWED_SKIPS: readonly AllowedSkip[] = [];
