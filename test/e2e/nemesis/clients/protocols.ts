import type { RegistrationRequests } from "./http-registrar.ts";
import { LEASE_MS, type RegistrarOptions } from "./registrar.ts";

/** The requests that Spring Cloud Consul sends, with either a TTL check or an HTTP health check. */
export function consulProtocol({ mesh, record }: RegistrarOptions): RegistrationRequests {
  const { id, service, port, way } = record;
  const { ip } = mesh.network;
  const hasTtl = way === "consul-ttl";
  const check = hasTtl
    ? { TTL: `${LEASE_MS}ms`, Status: "passing" }
    : { HTTP: `http://${ip}:${port}/health`, Interval: "2s", Timeout: "10s" };
  const Check = { ...check, DeregisterCriticalServiceAfter: "1m" };
  const put = (path: string) => ({ method: "PUT", path: `/v1/agent/${path}` });
  return {
    port: "consul",

    register: {
      ...put("service/register"),
      json: { ID: id, Name: service, Address: ip, Port: port, Check },
    },
    ...(hasTtl && { report: put(`check/pass/service:${id}`) }),
    deregister: put(`service/deregister/${id}`),
  };
}

/** The requests that Netflix's Eureka client sends. */
export function eurekaProtocol({ mesh, record }: RegistrarOptions): RegistrationRequests {
  const app = record.service.toUpperCase();
  const { ip } = mesh.network;
  const lastDirtyTimestamp = `${Date.now()}`;
  const instance = {
    instanceId: record.id,
    app,
    hostName: ip,
    ipAddr: ip,
    vipAddress: record.service,
    status: "UP",
    port: { $: record.port, "@enabled": "true" },
    lastDirtyTimestamp,
    leaseInfo: { durationInSecs: LEASE_MS / 1_000 },
  };
  const path = `/eureka/apps/${app}/${record.id}`;
  return {
    port: "eureka",

    register: { method: "POST", path: `/eureka/apps/${app}`, json: { instance } },
    report: { method: "PUT", path: `${path}?status=UP&lastDirtyTimestamp=${lastDirtyTimestamp}` },
    deregister: { method: "DELETE", path },
  };
}
