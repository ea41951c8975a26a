import { createSocket } from "node:dgram";
import { connect, createServer, type Server, type Socket } from "node:net";
import dns from "dns-packet";
import type { TestKubernetesApi } from "../api.ts";
import { loadBalancerIp, NODE_IP } from "../network.ts";
import type { EndpointSliceObject, ServiceObject } from "./objects.ts";
import { logToStderr, retryApiWrite } from "./shared.ts";

const NAME = /^(?:([^.]+)\.)?([^.]+)\.([^.]+)\.svc\.cluster\.local$/;
const NAME_ERROR = 3;

/** Forwards TCP from cluster IPs and LoadBalancer addresses to endpoints, and serves DNS for Services and pods. */
export function runServiceProxyAndDns(api: TestKubernetesApi): void {
  const listeners = new Map<string, Server>();
  const slices = api.follow<EndpointSliceObject>(
    "/apis/discovery.k8s.io/v1/endpointslices",
    () => {},
  );
  const services = api.follow<ServiceObject>("/api/v1/services", (service, isDeleted) => {
    updateListeners();
    if (!isDeleted) assignAddress(api, service);
  });
  let turn = 0;

  function endpointsOf(key: string) {
    return [...slices.values()]
      .filter(({ metadata: { namespace, labels }, addressType }) => {
        const owner = `${namespace}/${labels?.["kubernetes.io/service-name"]}`;
        return owner === key && addressType === "IPv4";
      })
      .flatMap(({ endpoints, ports }) => (endpoints ?? []).map((one) => ({ ...one, ports })));
  }

  function forward(client: Socket, key: string, port: number): void {
    const name = services.get(key)?.spec.ports?.find((one) => one.port === port)?.name ?? "";
    const all = endpointsOf(key).flatMap(({ addresses: [host = ""], ports, conditions }) => {
      const found = ports?.find((one) => (one.name ?? "") === name);
      return found === undefined ? [] : [{ host, port: found.port, ...conditions }];
    });
    const ready = all.filter((one) => one.ready !== false);
    // Like kube-proxy, fall back to terminating endpoints that are still serving.
    const usable = ready.length > 0 ? ready : all.filter((one) => one.serving === true);
    const target = usable[turn++ % usable.length];
    client.on("error", () => undefined);
    if (target === undefined) {
      client.resetAndDestroy();
      return;
    }
    const { host } = target;
    const upstream = connect({ host, port: target.port, allowHalfOpen: true, noDelay: true });
    upstream.on("error", () => client.destroyed || client.resetAndDestroy());
    client.on("error", () => upstream.destroy());
    client.pipe(upstream).pipe(client);
  }

  function updateListeners(): void {
    const wanted = new Map(
      [...services].flatMap(([key, service]) =>
        addressesOf(service).map((one) => [`${key} ${one.host}:${one.port}`, { key, ...one }]),
      ),
    );
    for (const [id, server] of listeners) {
      if (!wanted.has(id) && listeners.delete(id)) server.close();
    }
    for (const [id, { key, host, port }] of wanted) {
      if (listeners.has(id)) continue;
      const options = { allowHalfOpen: true, noDelay: true };
      const server = createServer(options, (client) => forward(client, key, port));
      server.on("error", (error) => logToStderr(`${id}: ${error.message}`)).listen(port, host);
      listeners.set(id, server);
    }
  }

  serveNames((name) => {
    const [, hostname, service, namespace] = NAME.exec(name.toLowerCase()) ?? [];
    const key = `${namespace}/${service}`;
    const clusterIp = services.get(key)?.spec.clusterIP;
    if (clusterIp === undefined) return [];
    if (clusterIp !== "None" && hostname === undefined) return [clusterIp];
    return endpointsOf(key)
      .filter((one) => one.conditions?.ready !== false)
      .filter((one) => hostname === undefined || one.hostname === hostname)
      .flatMap(({ addresses }) => addresses);
  });
}

function addressesOf({ spec }: ServiceObject): { host: string; port: number }[] {
  const { clusterIP = "None", type, ports = [] } = spec;
  if (clusterIP === "None") return [];
  const hosts = type === "LoadBalancer" ? [clusterIP, loadBalancerIp(clusterIP)] : [clusterIP];
  const tcp = ports.filter(({ protocol }) => protocol === "TCP");
  return hosts.flatMap((host) => tcp.map(({ port }) => ({ host, port })));
}

function assignAddress(api: TestKubernetesApi, { metadata, spec, status }: ServiceObject): void {
  if (spec.type !== "LoadBalancer" || status.loadBalancer?.ingress !== undefined) return;
  const path = `/api/v1/namespaces/${metadata.namespace}/services/${metadata.name}/status`;
  const ingress = [{ ip: loadBalancerIp(spec.clusterIP ?? "") }];
  void retryApiWrite(() => api.call("PATCH", path, { status: { loadBalancer: { ingress } } }));
}

function serveNames(resolve: (name: string) => string[]): void {
  const socket = createSocket("udp4", (message, { port, address }) => {
    const { id, questions = [] } = dns.decode(message);
    const { name = "", type } = questions[0] ?? {};
    const found = resolve(name);
    const answers = found.map((data) => ({ type: "A" as const, name, ttl: 1, data }));
    const code = found.length === 0 ? NAME_ERROR : 0;
    const flags = dns.AUTHORITATIVE_ANSWER | dns.RECURSION_AVAILABLE | code;
    const response = { id, flags, questions, answers: type === "A" ? answers : [] };
    socket.send(dns.encode({ type: "response", ...response }), port, address);
  });
  socket.bind(53, NODE_IP);
}
