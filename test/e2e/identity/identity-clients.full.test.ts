import { expect, test } from "vitest";
import { envoyBinary } from "../harness/envoy-binary.ts";
import { pythonPrograms } from "../harness/grpc-programs.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { identityClients } from "./identity-clients.ts";

test("gRPC programs and Envoy accept the right server, and refuse wrong ones", async (context) => {
  // With CI=true a missing tool is a failure.
  if (process.env["CI"] !== "true") {
    const tools = Promise.all([pythonPrograms(), envoyBinary()]);
    const failure = await tools.then(() => undefined, String);
    context.skip(failure !== undefined, `grpcio or Envoy cannot be had: ${failure}`);
  }
  const { result, shortfalls } = await identityClients(SMALL_SCALE, () => undefined);
  expect(shortfalls).toEqual([]);
  expect(result.figures).toEqual({ clients: 3, failed: 0, wrongly_allowed: 0 });
});
