/**
 * What a client of xDS understands. `grpc`: every gRPC library but three. `c-core`: as those, and it keeps sessions
 * (Python, C++, Ruby). `node`: a process with load reports never ends by itself.
 * `java`: goes on calling the last endpoints when there are none. `envoy`: a proxy.
 * `envoy-delta`: one that takes changes of single endpoints.
 */
export type XdsClientKind = "grpc" | "c-core" | "node" | "java" | "envoy" | "envoy-delta";

export function isEnvoy(client: XdsClientKind): boolean {
  return client === "envoy" || client === "envoy-delta";
}

/** @param userAgent `user_agent_name` of the client's node @param isDelta it asked for changes and not for lists */
export function clientKindOf(userAgent: string, isDelta: boolean): XdsClientKind {
  if (userAgent === "envoy") return isDelta ? "envoy-delta" : "envoy";
  if (userAgent.startsWith("gRPC C-core")) return "c-core";
  if (userAgent.startsWith("gRPC Node")) return "node";
  return userAgent.startsWith("gRPC Java") ? "java" : "grpc";
}
