import { expect, test } from "vitest";
import type { Port, Protocol } from "../../shared/core/instance.ts";
import { choosePort, protocolToUse, type TrafficKind } from "./port-choice.ts";

const PORTS: Readonly<Record<string, Port>> = {
  metrics: { name: "metrics", port: 1, protocol: "tcp" },
  api: { name: "api", port: 2, protocol: "http1" },
  calls: { name: "calls", port: 3, protocol: "grpc" },
  modern: { name: "modern", port: 4, protocol: "http2" },
};

test.each([
  { traffic: "http", ports: "metrics api calls", to: "api" },
  { traffic: "http", ports: "calls modern", to: "modern" },
  { traffic: "http", ports: "metrics calls", to: "calls" },
  { traffic: "grpc", ports: "api calls", to: "calls" },
  { traffic: "grpc", ports: "api modern", to: "modern" },
  { traffic: "grpc", ports: "api metrics", to: "api" },
  { traffic: "tcp", ports: "api metrics", to: "metrics" },
  { traffic: "tcp", ports: "api calls", to: "api" },
] as const)(
  "for $traffic traffic, the port $to is chosen among the ports $ports",
  ({ traffic, ports, to }) => {
    expect(choosePort(portsOf(ports), traffic, undefined)?.name).toBe(to);
  },
);

test("a named port is used whatever its protocol", () => {
  const ports = portsOf("api calls");
  for (const traffic of ["http", "grpc", "tcp"] satisfies TrafficKind[]) {
    expect(choosePort(ports, traffic, "api")?.name).toBe("api");
    expect(choosePort(ports, traffic, "admin")).toBeUndefined();
  }
});

test("a single port is used for all traffic, because many instances name no protocol", () => {
  for (const protocol of ["http1", "http2", "grpc", "tcp"] satisfies Protocol[]) {
    const only = { name: "main", port: 7, protocol };
    expect(choosePort([only], "grpc", undefined)).toBe(only);
  }
});

test.each([
  { traffic: "http", registered: "http1", spoken: "http1" },
  { traffic: "http", registered: "http2", spoken: "http2" },
  { traffic: "grpc", registered: "http1", spoken: "grpc" },
  { traffic: "tcp", registered: "tcp", spoken: "tcp" },
] as const)(
  "$traffic traffic to a port registered as $registered uses the protocol $spoken",
  ({ traffic, registered, spoken }) => {
    expect(protocolToUse({ name: "main", port: 7, protocol: registered }, traffic)).toBe(spoken);
  },
);

function portsOf(names: string): Port[] {
  return names.split(" ").map((name) => PORTS[name] ?? raise(name));
}

function raise(name: string): never {
  throw new Error(`no port ${name}`);
}
