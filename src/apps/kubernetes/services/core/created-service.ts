import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { Protocol } from "../../../../shared/core/instance.ts";
import { type ServiceKey, splitServiceKey } from "../../../../shared/core/names.ts";
import { CREATED_LABEL, EXPORT_LABEL, type KubernetesPort, type ServiceObject } from "./objects.ts";

const HTTP_PORT = 80;

const APP_PROTOCOLS: Readonly<Record<Protocol, string>> = {
  http1: "http",
  http2: "kubernetes.io/h2c",
  grpc: "grpc",
  tcp: "tcp",
};

/** @param patterns each pattern has the form `NAMESPACE/SERVICE` or `NAMESPACE/*` */
export function matchesExportPattern(patterns: readonly string[], key: ServiceKey): boolean {
  return patterns.includes(key) || patterns.includes(`${splitServiceKey(key).namespace}/*`);
}

/**
 * Returns the ports for a Service that the controller created. Existing ports stay, because clients rely on them. Each
 * new port name adds a port. Instance ports may differ and change, so the first port is 80, unless it is plain TCP.
 */
export function portsForCreatedService(
  present: readonly KubernetesPort[],
  endpoints: readonly Endpoint[],
): KubernetesPort[] {
  const ports = [...present];
  for (const { name, port: own, protocol } of endpoints.flatMap((one) => one.ports)) {
    const port = ports.length === 0 && protocol !== "tcp" ? HTTP_PORT : own;
    if (own === 0 || ports.some((one) => one.name === name || one.port === port)) continue;
    ports.push({ name, port, protocol: "TCP", appProtocol: APP_PROTOCOLS[protocol] });
  }
  return ports;
}

/** Builds a Service without a selector, because the controller writes its endpoints. */
export function createdService(key: ServiceKey, ports: readonly KubernetesPort[]): ServiceObject {
  const { namespace, service: name } = splitServiceKey(key);
  const labels = { [EXPORT_LABEL]: "true", [CREATED_LABEL]: "true" };
  return {
    metadata: { namespace, name, labels },
    spec: { ports, ipFamilyPolicy: "PreferDualStack" },
  };
}
