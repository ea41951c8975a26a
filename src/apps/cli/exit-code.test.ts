import { expect, test } from "vitest";
import { MeshError, type MeshErrorCode } from "../../shared/core/mesh-error.ts";
import { exitCodeOf, UsageError } from "./exit-code.ts";

test.each<[MeshErrorCode, number]>([
  ["INVALID_ARGUMENT", 2],
  ["SERVICE_NOT_FOUND", 3],
  ["INSTANCE_NOT_FOUND", 3],
  ["LEASE_NOT_FOUND", 3],
  ["UNREACHABLE", 4],
  ["DRAINING", 4],
  ["PERMISSION_DENIED", 5],
  ["UNAUTHENTICATED", 5],
  ["SUPERSEDED", 6],
  ["TIMEOUT", 7],
  ["INTERNAL", 1],
  ["LIMIT_REACHED", 1],
])("the error code %s maps to exit code %i", (code, exitCode) => {
  expect(exitCodeOf(new MeshError(code, "why"))).toBe(exitCode);
});

test("usage errors exit with 2, and unexpected errors with 1", () => {
  expect(exitCodeOf(new UsageError("what?"))).toBe(2);
  expect(exitCodeOf(new TypeError("oops"))).toBe(1);
  expect(exitCodeOf("text")).toBe(1);
});
