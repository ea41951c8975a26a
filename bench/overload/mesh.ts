import type { Protocol } from "../../src/shared/core/instance.ts";
import type { KeyPairFiles } from "../../test/support/identity/certificates.ts";
import type { Backend } from "../proxy/backends.ts";
import { instance } from "../proxy/weir.ts";
import { freeAddress, type Programs, type Subject } from "./subject.ts";

/** A gateway does not serve names under `.weir`. */
export const SITE = "shop.example.com";

const ROUTE = {
  kind: "Route",
  name: "edge",
  spec: { rules: [{ backends: [{ service: "echo" }] }] },
};

const ACCESS = { kind: "Access", name: "echo", spec: { allow: [{ callers: ["web"] }] } };

/** A replica, a gateway, and an agent that holds the leases of all instances. */
export interface PlainMesh {
  readonly server: Subject;
  readonly agent: Subject;
  readonly gateway: Subject;
  /** The agent's inbound port. */
  readonly inbound: string;
}

/** Two agents that use mutual TLS. */
export interface SecureMesh {
  readonly caller: Subject;
  /** Serves several instances, because a caller never ejects the only instance of a service. */
  readonly callee: Subject;
}

/** Starts a mesh without identities. */
export async function startPlainMesh(
  programs: Programs,
  backends: readonly Backend[],
  { cert, key }: KeyPairFiles,
): Promise<PlainMesh> {
  const server = await programs.start("server", ["--settle-after=0s"]);
  const controlPlane = `--control-plane=${server.address}`;
  const inbound = await freeAddress();
  const direct = backends.map((backend, index) => ({
    ...instance(backend, index, "http1"),
    probe: { http: "/" },
  }));
  const instances = [...direct.slice(1), { ...direct[0], service: "behind", inbound }];
  const config = programs.jsonFile("agent.json", { instances });
  const agent = await programs.start("agent", [controlPlane, "--config", config]);
  const route = programs.jsonFile("route.json", ROUTE);
  await programs.run("apply", "-f", route, "--server", server.address);
  const tls = ["--https-cert", cert, "--https-key", key];
  const gateway = await programs.start("gateway", [controlPlane, "--route=edge", ...tls]);
  return { server, agent, gateway, inbound };
}

/** Starts a strict mesh with an access rule. */
export async function startSecureMesh(
  programs: Programs,
  backends: readonly Backend[],
  protocol: Protocol,
): Promise<SecureMesh> {
  const identity = `--identity=${programs.path("operator")}`;
  await programs.run("init", "--state-dir", programs.path("server"), identity);
  const { address } = await programs.start("server", ["--settle-after=0s"]);
  const operate = (...args: string[]): Promise<string> =>
    programs.run(...args, "--server", address, identity);
  await operate("apply", "-f", programs.jsonFile("access.json", ACCESS));
  const startAgent = async (service: string, instances: readonly object[]): Promise<Subject> => {
    const config = programs.jsonFile(`${service}.json`, { controlPlane: [address], instances });
    const token = await operate("token", "create", "--service", service);
    return programs.start("agent", ["--config", config, "--join", token], service);
  };
  const instances: object[] = [];
  for (const [index, backend] of backends.entries())
    instances.push({ ...instance(backend, index, protocol), inbound: await freeAddress() });
  return { callee: await startAgent("echo", instances), caller: await startAgent("web", []) };
}
