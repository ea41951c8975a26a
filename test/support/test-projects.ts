/** Which test file belongs to which project of vitest. */

/** `npm run test:full` runs these files, and in other files the tests whose titles end in `[full]`. */
const FULL = ["test/**/*.full.test.ts"];

/** A simulation beside its source. Under the coverage of unit tests it takes many times as long. */
const UNCOVERED = ["src/data-plane/upstream/explained-picks.test.ts"];

/** Integration tests that need a process in which the library has never been loaded. */
const PRISTINE = [
  "test/integration/library/grpc-mesh-open-close.test.ts",
  "test/integration/security/mutual-tls-library.test.ts",
];

/** acme-client's older @peculiar/x509 shares a registry with the CA's, which then cannot sign. No program loads both. */
const WITH_ACME = [
  "src/apps/agent/gateway/certificates/io/acme-io.test.ts",
  "test/integration/agent/gateway-ports.test.ts",
];

const ISOLATED = [...PRISTINE, ...WITH_ACME];

function files(include: string[], exclude: string[] = []) {
  return { include, exclude: [...exclude, "**/node_modules/**"] };
}

export const PROJECTS = {
  unit: files(
    ["src/**/*.test.ts", "test/{support,fuzz}/**/*.test.ts"],
    [...UNCOVERED, ...FULL, ...ISOLATED],
  ),
  contract: files(["test/contract/**/*.test.ts"], FULL),
  simulation: files(["test/simulation/**/*.test.ts", ...UNCOVERED], FULL),
  integration: files(["test/{integration,compat}/**/*.test.ts"], [...FULL, ...ISOLATED]),
  isolated: files(ISOLATED),
  e2e: files(["test/e2e/**/*.test.ts"], FULL),
  full: files(FULL),
};
