import { Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { beforeEach, expect, test } from "vitest";
import { HealthClient, HealthService } from "../../../src/gen/grpc/health/v1/health.ts";
import { ServerReflectionClient } from "../../../src/gen/grpc/reflection/v1/reflection.ts";
import { MAX_SMALL_CALL_BYTES } from "../../../src/shared/grpc/server/small-calls.ts";
import { connectTestClient } from "../../support/control-plane/grpc-test-server.ts";
import { aSecureServer } from "../../support/identity/secure-server.ts";

let address: string;

beforeEach(async () => {
  ({ address } = await aSecureServer({}));
});

/** Starts a health check that never half-closes, with a request only if `service` is given. Resolves with its error. */
function unfinishedCheck(service?: string): Promise<ServiceError | null> {
  const { path, requestSerialize, responseDeserialize } = HealthService.check;
  const client = connectTestClient(HealthClient, address);
  return new Promise((resolve) => {
    const call = client.makeClientStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      new Metadata(),
      resolve,
    );
    if (service !== undefined) call.write({ service });
  });
}

function reflection(symbol?: string): Promise<ServiceError> {
  const stream = connectTestClient(ServerReflectionClient, address).serverReflectionInfo();
  if (symbol !== undefined) {
    stream.write({ host: "", messageRequest: { $case: "fileContainingSymbol", value: symbol } });
  }
  stream.on("data", () => undefined);
  return new Promise((resolve) => stream.on("error", resolve));
}

test("calls that need no token are limited to a small message size", async () => {
  const large = "x".repeat(MAX_SMALL_CALL_BYTES);
  const ends = await Promise.all([unfinishedCheck(large), reflection(large)]);
  for (const end of ends) expect(end?.code).toBe(status.RESOURCE_EXHAUSTED);
});

test("calls that need no token time out unless their request arrives within 5 s", async () => {
  const ends = await Promise.all([unfinishedCheck(), unfinishedCheck(""), reflection()]);
  for (const end of ends) {
    expect(end?.code).toBe(status.DEADLINE_EXCEEDED);
    expect(end?.details).toMatch(/did not arrive within 5 s; send it whole/);
  }
});
