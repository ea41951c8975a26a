/** Which test file belongs to which project of vitest. `npm run test:full` runs `full`, and `npm test` all others. */

/**
 * Tests that build or install packages, or need another toolchain, a browser or a heavy server, and the long
 * versions of runs whose feature a quicker test covers.
 */
const FULL = [
  "test/e2e/*/{alarms,clients,dashboard,gateway,readme,tcp,xds}.test.ts",
  "test/e2e/*/{haproxy,headless,kill,leave,library,nats-outage,partition,programs,session-cookies}.test.ts",
  "test/e2e/*/{envoy,grpc,identity-clients,small-fleet}*.test.ts",
  "test/integration/*/agent-signals*.test.ts",
  "test/integration/*/{call-python,clients,examples,import-directions,operating-docs}.test.ts",
  "test/integration/*/{package,package-from-checkout,prometheus,prometheus-alerts}.test.ts",
  "test/{e2e,integration}/*/{rebalance,moved-name}.test.ts",
  "test/integration/library/runtimes.test.ts",
  "test/integration/server/full-ports.test.ts",
  "test/integration/kubernetes/founding.test.ts",
  "test/e2e/identity/rotate.test.ts",
  "test/integration/identity/runbooks.test.ts",
  "test/simulation/balancing/balancing.test.ts",
  "test/simulation/breaks.test.ts",
];

/** A simulation beside its source. Under the coverage of unit tests it takes many times as long. */
const UNCOVERED = ["src/data-plane/upstream/explained-picks.test.ts"];

/** Integration tests that need a process in which the library has never been loaded. */
const PRISTINE = [
  "test/integration/library/grpc-mesh-open-close.test.ts",
  "test/integration/security/mutual-tls-library.test.ts",
];

function files(include: string[], exclude: string[] = []) {
  return { include, exclude: [...exclude, "**/node_modules/**"] };
}

export const PROJECTS = {
  unit: files(["src/**/*.test.ts", "test/{support,fuzz}/**/*.test.ts"], UNCOVERED),
  contract: files(["test/contract/**/*.test.ts"]),
  simulation: files(["test/simulation/**/*.test.ts", ...UNCOVERED], FULL),
  integration: files(["test/{integration,compat}/**/*.test.ts"], [...FULL, ...PRISTINE]),
  isolated: files(PRISTINE),
  e2e: files(["test/e2e/**/*.test.ts"], FULL),
  full: files(FULL),
};
