import { expect, test } from "vitest";
import type { Exchange } from "../exchange.ts";
import { classifyRequestResult } from "./request-result.ts";

test.each([
  [{}, 200, undefined, "success "],
  [{}, 404, "NR", "client_error 404"],
  [{}, 503, "UO", "refused overload"],
  [{}, 200, "UR", "no_response reset"],
  [{ traffic: "grpc", grpcStatus: 13 }, 500, undefined, "server_error INTERNAL"],
  [{ webStatus: 13 }, 200, undefined, "server_error INTERNAL"],
  [{ traffic: "grpc", grpcStatus: 1 }, 499, undefined, "client_error CANCELLED"],
  [{}, 0, "DC", "abandoned "],
  [{ bytesRelayed: 9 }, 200, "DC", "success "],
  [{ bytesRelayed: 9, hasLength: true }, 200, "DC", "abandoned "],
  [{ traffic: "grpc", timeoutMs: 5_500 }, 0, "DC", "no_response timeout"],
  [{ halfClosedForMs: 4_000 }, 200, undefined, "abandoned "],
  [{ halfClosedForMs: 4_000 }, 504, "UT", "abandoned "],
  [{ halfClosedForMs: 4_990 }, 200, undefined, "success "],
] as const)(
  "a request with %j, status %i and reason flag %s is classified after 5 s as %s",
  (more, status, reason, result) => {
    const exchange = { traffic: "http", bytesRelayed: 0, ...more } as Exchange;
    const { outcome, cause } = classifyRequestResult(exchange, status, reason, 5_000);
    expect(`${outcome} ${cause}`).toBe(result);
  },
);
