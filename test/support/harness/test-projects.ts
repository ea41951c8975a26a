/**
 * Assigns test files to vitest projects, which `scripts/test/suites.ts` combines into the three suites. There are few
 * projects, because each one starts new workers, which load the sources again.
 */

/** The only tests with real servers in `npm test`: one file for each main feature. */
const MAIN_FEATURES = [
  "agent/agent",
  "agent/gateway-listeners",
  "agent/tcp-services",
  "balancing/weights",
  "cli/check",
  "compat/consul",
  "compat/dns",
  "compat/eureka",
  "compat/nacos",
  "compat/xds",
  "discovery/watch-endpoints",
  "identity/join",
  "identity/mutual-tls",
  "kubernetes/services",
  "library/library-requests",
  "proxy/grpc-relay",
  "proxy/proxy-failures",
  "regions/joining",
  "replication/three-replicas",
  "routing/routes",
].map((name) => `test/integration/${name}.test.ts`);

/** Slow tests of `npm run test:full`. */
const SLOW = ["{src,test}/**/*.full.test.ts"];

/** `npm run test:full` runs these files one at a time, because they generate load or fail on a busy machine. */
const ALONE = ["{src,test}/**/*.alone.test.ts"];

const RELEASE = ["{src,test}/**/*.release.test.ts"];

const RELEASE_ALONE = ["{src,test}/**/*.alone.release.test.ts"];

/** Each of these files starts long runs with outside software, one after another. */
const RUNS = ["test/release/*.release.test.ts"];

/** These files are CPU-bound, so they would starve the servers of the other slow tests. */
const LONG_SIMULATIONS = ["test/simulation/**/*.full.test.ts"];

const RELEASE_SIMULATIONS = ["test/simulation/**/*.release.test.ts"];

/** These files mostly run compilers, package managers and linters, so they can use the time that the `ALONE` files leave idle. */
const BUILDS = [
  "test/integration/project/{package,import-directions}.full.test.ts",
  "test/integration/telemetry/prometheus-alerts.full.test.ts",
  "test/e2e/clients/{packages,linters}.full.test.ts",
];

const LATER_SUITES = [...SLOW, ...ALONE, ...RELEASE];

/** Integration tests that need a process in which the library has never been loaded. */
const PRISTINE = [
  "test/integration/library/grpc-mesh-open-close.full.test.ts",
  "test/integration/identity/mutual-tls-library.full.test.ts",
];

function files(include: string[], exclude: string[] = []): Record<"include" | "exclude", string[]> {
  return { include, exclude: [...exclude, "**/node_modules/**"] };
}

export const VITEST_PROJECTS = {
  unit: files(["src/**/*.test.ts", "test/{contract,support,fuzz}/**/*.test.ts"], LATER_SUITES),
  simulation: files(["test/simulation/**/*.test.ts"], LATER_SUITES),
  "main-features": files(MAIN_FEATURES),
  integration: files(
    ["test/{integration,compat,e2e}/**/*.test.ts"],
    [...MAIN_FEATURES, ...LATER_SUITES],
  ),
  isolated: files(PRISTINE),
  "long-simulation": files(LONG_SIMULATIONS),
  builds: files(BUILDS),
  full: files(SLOW, [...LONG_SIMULATIONS, ...BUILDS, ...PRISTINE]),
  alone: files(ALONE),
  release: files(RELEASE, [...RELEASE_ALONE, ...RELEASE_SIMULATIONS, ...RUNS]),
  "release-simulation": files(RELEASE_SIMULATIONS),
  "release-alone": files(RELEASE_ALONE),
  runs: files(RUNS, RELEASE_ALONE),
};

export type ProjectName = keyof typeof VITEST_PROJECTS;

/** How many files run at once, by the kind of project. The budgets of the suites assume two cores. */
export const WORKERS = {
  /** The default of vitest leaves one core to the runner, which is half of a small machine. */
  computing: (cores: number): number => Math.max(2, cores - 1),
  /** Tests of real servers mostly wait for leases and timeouts. A quick test uses a third of a core, and a slow test half. */
  waiting: (cores: number, isQuick: boolean): number => Math.min(8, (isQuick ? 3 : 2) * cores),
  /** A long run starts dozens of servers, and needs two cores. */
  runs: (cores: number): number => Math.max(1, cores >> 1),
} as const;
