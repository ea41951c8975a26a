import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { ControlPlane } from "./control-plane.ts";
import { installEnvoy } from "./envoy-binary.ts";
import { GrpcCaller } from "./grpc-caller.ts";
import {
  buildGoGrpcPrograms,
  buildJavaGrpcPrograms,
  type GrpcPrograms,
  installPythonPrograms,
  nodeGrpcPrograms,
} from "./grpc-programs.ts";
import type { Stage } from "./stage.ts";

const LIBRARIES: Readonly<Record<string, () => Promise<GrpcPrograms>>> = {
  python: installPythonPrograms,
  node: nodeGrpcPrograms,
  go: buildGoGrpcPrograms,
  java: buildJavaGrpcPrograms,
};

/** `python`, `node`, `go`, `java` or `envoy`. */
export type XdsClientName = string;

/** Starts third-party clients that discover a service by xDS, each configured by `weir xds bootstrap`. */
export async function startXdsClients(
  stage: Stage,
  plane: Pick<ControlPlane, "address">,
  service: string,
  names: readonly XdsClientName[],
): Promise<GrpcCaller[]> {
  const callers: GrpcCaller[] = [];
  for (const name of names) {
    const isProxy = name === "envoy";
    const programs = await (isProxy ? installPythonPrograms() : library(name));
    const target = isProxy ? await startProxy(stage, plane, service) : `xds:///${service}`;
    const bootstrap = join(stage.directory, `${name}-bootstrap.json`);
    await print(stage, plane, bootstrap, ["xds", "bootstrap", "--id", `${name}-client`]);
    const call = (to: string, authority: string): readonly string[] => [
      "env",
      `GRPC_XDS_BOOTSTRAP=${bootstrap}`,
      ...programs.call(to, authority),
    ];
    callers.push(new GrpcCaller(stage, { ...programs, language: name, call }, target, "any.host"));
  }
  return callers;
}

function library(name: string): Promise<GrpcPrograms> {
  const programs = LIBRARIES[name];
  if (programs === undefined) throw new Error(`no client is called ${name}`);
  return programs();
}

/** @returns where Envoy listens for calls to the service */
async function startProxy(
  stage: Stage,
  plane: Pick<ControlPlane, "address">,
  service: string,
): Promise<string> {
  const listen = `127.0.0.1:${await freePort()}`;
  await startEnvoy(
    stage,
    plane,
    `{ gateway: edge, listen: "${listen}", routes: [{ service: ${service} }] }`,
  );
  return listen;
}

/** @param gateways YAML for `weir xds listeners` @param flags for `weir xds bootstrap` @returns Envoy's admin URL */
export async function startEnvoy(
  stage: Stage,
  plane: Pick<ControlPlane, "address"> | undefined,
  gateways: string,
  flags: readonly string[] = [],
  id = "edge",
): Promise<string> {
  const binary = await installEnvoy();
  const [gateway, listeners, bootstrap] = ["gateway.yaml", "listeners.json", "envoy.json"].map(
    (name) => join(stage.directory, `${id}-${name}`),
  ) as [string, string, string];
  await writeFile(gateway, gateways);
  await print(stage, undefined, listeners, ["xds", "listeners", gateway]);
  const options = ["--envoy", "--listeners", listeners, "--id", id, ...flags];
  await print(stage, plane, bootstrap, ["xds", "bootstrap", ...options]);
  // Several Envoys on one machine need distinct shared memory ids and admin ports.
  const adminPort = await freePort();
  const admin = `admin: { address: { socket_address: { address: 127.0.0.1, port_value: ${adminPort} } } }`;
  const apart = ["--base-id", String(adminPort), "--config-yaml", admin];
  stage.spawnCommand("envoy", [binary, "-c", bootstrap, ...apart, "-l", "warning"]);
  await waitUntil("envoy is ready", async () => {
    return (await fetch(`http://127.0.0.1:${adminPort}/ready`)).ok;
  });
  return `http://127.0.0.1:${adminPort}`;
}

async function print(
  stage: Stage,
  plane: Pick<ControlPlane, "address"> | undefined,
  path: string,
  args: readonly string[],
): Promise<void> {
  const server = plane === undefined ? [] : ["--server", plane.address];
  await writeFile(path, `${await stage.commandOutput([...args, ...server])}\n`);
}
