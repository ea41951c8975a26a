/** Which test file belongs to which project of vitest. `npm run test:full` runs `full`, and `npm test` all others. */

/**
 * Tests that build or install packages, or need another toolchain, a browser or a heavy server, and the long
 * versions of runs whose feature a quicker test covers.
 */
const FULL = [
  "test/e2e/{alarms,clients,dashboard,gateway,readme,tcp,xds}.test.ts",
  "test/e2e/{envoy,grpc,small-fleet}*.test.ts",
  "test/integration/{call-python,clients,examples,import-directions,operating-docs}.test.ts",
  "test/integration/{package,package-from-checkout,prometheus,prometheus-alerts}.test.ts",
  "test/simulation/balancing/balancing.test.ts",
];

function files(include: string[], exclude: string[] = []) {
  return { include, exclude: [...exclude, "**/node_modules/**"] };
}

export const PROJECTS = {
  unit: files(["src/**/*.test.ts", "test/{support,fuzz}/**/*.test.ts"]),
  contract: files(["test/contract/**/*.test.ts"]),
  simulation: files(["test/simulation/**/*.test.ts"], FULL),
  integration: files(["test/{integration,compat}/**/*.test.ts"], FULL),
  e2e: files(["test/e2e/**/*.test.ts"], FULL),
  full: files(FULL),
};
