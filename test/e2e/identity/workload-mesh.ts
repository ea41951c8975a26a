import { readFile, writeFile } from "node:fs/promises";
import { createSecureServer, createServer, type ServerHttp2Stream } from "node:http2";
import type { Server } from "node:net";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { startSecuredControlPlane } from "../harness/control-plane.ts";
import type { Stage } from "../harness/stage.ts";

/**
 * The test servers. `echo` is behind an inbound listener. `impostor` presents the certificate of `web`, and `stranger`
 * a certificate from another CA. `mixed` is permissive, with one mesh TLS endpoint and one plaintext endpoint.
 * `backend` serves HTTPS.
 */
export const WORKLOAD_SERVICES = ["echo", "impostor", "stranger", "mixed", "backend"] as const;
export type WorkloadService = (typeof WORKLOAD_SERVICES)[number];

export const serviceSpiffeIdOf = (service: string): string =>
  `spiffe://weir/ns/default/svc/${service}`;

export interface WorkloadMesh {
  /** The folder of the identity `web`, which all clients use. */
  readonly folder: string;
  readonly addresses: Readonly<Record<WorkloadService, string>>;
  /** Returns the number of requests that reached the servers with a wrong identity, `impostor` and `stranger`. */
  wrongRequests(): number;
  /** Rotates the root CA until the old root is untrusted, and restarts the agent of `echo` to close its connections. */
  replaceRoot(): Promise<void>;
}

/** Starts a strict cluster, an agent that maintains a workload's identity folder, and the servers of `SERVICES`. */
export async function startWorkloadMesh(stage: Stage): Promise<WorkloadMesh> {
  const { weir, access } = await startSecuredControlPlane(stage);
  const agent = async (name: string, ...flags: string[]) => {
    const token = await weir("token", "create", "--service", name);
    const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
    const args = ["agent", "--join", token, "--state-dir", `${name}-state`, ...ports, ...flags];
    return { args, program: stage.weir(name, args) };
  };
  const behindAgent = async (name: string) => {
    const port = (await serve(createServer(), name)).split(":")[1] ?? "";
    const inbound = `127.0.0.1:${await freePort()}`;
    const ports = [{ name: "grpc", port: Number(port), protocol: "grpc" }];
    const settings = {
      drainDeadline: "0s",
      instances: [{ service: name, id: name, ports, inbound }],
    };
    await writeFile(join(stage.directory, `${name}.yaml`), JSON.stringify(settings));
    return { inbound, ...(await agent(name, "--config", `${name}.yaml`)) };
  };
  await agent("web", "--workload-dir", "w");
  const echo = await behindAgent("echo");
  await behindAgent("mixed");
  const folder = join(stage.directory, "w/default/web");
  const read = (file: string): Promise<string> => readFile(join(folder, file), "utf8");
  const cert = await waitUntil("the agent has joined", () => read("svid.pem"));

  let wrongRequests = 0;
  const wrong = (pair: { cert: string; key: string }): Promise<string> =>
    serve(
      createSecureServer(pair).on("stream", () => wrongRequests++),
      "wrong",
    );
  const other = await testAuthority();
  const https = await other.svid(serviceSpiffeIdOf("backend"), { hosts: ["backend.test"] });
  const addresses = {
    echo: echo.inbound,
    impostor: await wrong({ cert, key: await read("svid-key.pem") }),
    stranger: await wrong(pairOf(await other.svid(serviceSpiffeIdOf("stranger")))),
    mixed: await serve(createServer(), "unmarked"),
    backend: await serve(createSecureServer(pairOf(https)), "backend"),
  };
  const documents = [
    { kind: "Access", name: "mixed", spec: { mode: "permissive" } },
    {
      kind: "BackendTls",
      name: "backend",
      spec: { serverName: "backend.test", ca: other.trust.roots },
    },
  ];
  const path = join(stage.directory, "resources.yaml");
  await writeFile(path, documents.map((one) => JSON.stringify(one)).join("\n---\n"));
  await weir("apply", "-f", path);
  for (const name of WORKLOAD_SERVICES.slice(1)) {
    const mark = name === "impostor" || name === "stranger" ? ["--metadata", "weir-tls=mesh"] : [];
    const instance = [name, addresses[name], "--protocol", "grpc", ...mark];
    stage.weir(`register-${name}`, ["register", ...instance, ...access, "--drain-deadline=0s"]);
  }
  for (const name of WORKLOAD_SERVICES)
    await weir("endpoints", name, "--wait", name === "mixed" ? "2" : "1");

  const replaceRoot = async (): Promise<void> => {
    await weir("ca", "rotate");
    await waitUntil("web has renewed", async () => (await read("svid.pem")) !== cert);
    await weir("ca", "rotate", "--finish");
    await waitUntil("web trusts one root", async () => {
      return (await read("bundle.pem")).split("BEGIN CERTIFICATE").length === 2;
    });
    echo.program.signal("SIGKILL");
    await echo.program.exited;
    stage.weir("echo", echo.args);
  };
  return { folder, addresses, wrongRequests: () => wrongRequests, replaceRoot };
}

const pairOf = ({ cert, key }: { cert: string; key: string }) => ({ cert, key });

/** Responds to every unary gRPC call with `NAME hello`, without checking the caller. @returns the address */
async function serve(server: Server, name: string): Promise<string> {
  const text = Buffer.from(`${name} hello`);
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => undefined).resume();
    stream.once("end", () => {
      if (stream.destroyed) return;
      stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
      stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, text.length), text]));
    });
  });
  return (await serveLocally(server)).address;
}
