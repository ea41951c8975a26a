import type { ClientOptions } from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import { EchoClient } from "./echo-client.ts";
import { endpointAtPort, startProxy, type TestProxy, type TestProxyOptions } from "./proxy.ts";

/** Starts a proxy to the gRPC servers until the test ends. Its endpoints are `orders-0`, `orders-1`, and so on. */
export async function startGrpcProxy(
  servers: readonly { readonly port: number }[],
  options?: TestProxyOptions,
): Promise<TestProxy> {
  const endpoints = servers.map(({ port }, index) =>
    endpointAtPort(`orders-${index}`, port, undefined, "grpc"),
  );
  const proxy = await startProxy(endpoints, options);
  onTestFinished(() => proxy.stop());
  return proxy;
}

/** A client with one connection to the agent. It calls the service `orders` by default. */
export function proxyEchoClient(proxy: TestProxy, options: ClientOptions = {}): EchoClient {
  return new EchoClient(proxy.address, {
    "grpc.default_authority": "orders.weir",
    "grpc.enable_retries": 0,
    ...options,
  });
}
