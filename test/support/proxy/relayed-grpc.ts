import type { ClientOptions } from "@grpc/grpc-js";
import { EchoClient } from "./echo-client.ts";
import { proxyToPorts, type TestProxy, type TestProxyOptions } from "./proxy.ts";

/** Starts a proxy to the gRPC servers until the test ends. Its endpoints are `orders-0`, `orders-1`, and so on. */
export async function startGrpcProxy(
  servers: readonly { readonly port: number }[],
  options?: TestProxyOptions,
): Promise<TestProxy> {
  const ports = servers.map(({ port }) => port);
  return proxyToPorts(ports, options, "grpc");
}

/** A client with one connection to the agent. It calls the service `orders` by default. */
export function proxyEchoClient(proxy: TestProxy, options: ClientOptions = {}): EchoClient {
  return new EchoClient(proxy.address, {
    "grpc.default_authority": "orders.weir",
    "grpc.enable_retries": 0,
    ...options,
  });
}
