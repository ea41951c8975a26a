import { expect, test } from "vitest";
import { MeshError } from "../../core/mesh-error.ts";
import { describeNetworkError, withConnectionAdvice } from "./api-error.ts";

test.each([
  ["SSL routines:tls_validate_record_header:wrong version number", "the port does not use TLS"],
  ["SSL routines:ssl3_read_bytes:tlsv1 alert no application protocol", "it does not speak gRPC"],
])("a wrong port is explained without OpenSSL's text: %s", (message, cause) => {
  expect(describeNetworkError(`No connection established. Last error: ${message}`)).toBe(cause);
});

test("a method that the server lacks is explained with the advice to upgrade", () => {
  const { message } = withConnectionAdvice(new MeshError("UNIMPLEMENTED", ""), "cp-1:7400");
  expect(message).toMatch(/^cp-1:7400 .* earlier release, upgrade it$/);
});
