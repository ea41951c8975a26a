/** The seed of property tests that can explore further cases: `WEIR_TEST_SEED=7 npx vitest run PATH`. */
export const PROPERTY_SEED: number = Number(process.env["WEIR_TEST_SEED"] ?? 1);
