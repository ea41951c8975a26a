import { join } from "node:path";
import { WebSocketServer } from "ws";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { type RoutedRequestOptions, sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";
import { startServer } from "../../support/proxy/proxy.ts";
import { createCheckRecorder } from "../harness/checks.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { Registrar } from "../harness/registrar.ts";
import type { Program, Stage } from "../harness/stage.ts";
import { applyRoutes } from "../routes/versions.ts";

export type AccessTestSite = Awaited<ReturnType<typeof startAccessTestSite>>;

/** Starts a control plane, a gateway, and the service `shop`, which echoes the `x-user` request header. */
export async function startAccessTestSite(stage: Stage) {
  const plane = await startControlPlane(stage, { settleAfter: "1s", name: "entry-server" });
  await waitUntilSettled(plane);
  const register = (service: string, port: number) =>
    new Registrar(stage, plane, service).register({ name: service, port, pid: process.pid });
  /** The method and path of each request that has passed the gateway. */
  const reached: string[] = [];
  const shop = await startServer(({ method, url, headers }, response) => {
    reached.push(`${method} ${url}`);
    response.writeHead(200, { "x-total": "7", "x-secret": "1" }).end(headers["x-user"] ?? "");
  });
  new WebSocketServer({ server: shop.server }).on("connection", (socket, { headers }) => {
    socket.send(String(headers["x-user"]));
    socket.close();
  });
  await register("shop", shop.port);
  const apply = (spec: object) => applyRoutes(stage, plane.address, { entry: spec });
  await apply({ rules: [{ response: { status: 404 } }] });
  const gateway = await startGateway(stage, plane.address);
  const ask = (path: string, asked: RoutedRequestOptions = {}, client = sendRoutedHttp1) =>
    client(gateway.address, path, { host: "shop.example.com", ...asked });
  return { ...createCheckRecorder(stage), gateway, reached, register, apply, ask };
}

async function startGateway(stage: Stage, controlPlane: string) {
  const [address, admin] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const stateDir = join(stage.directory, "entry-gateway");
  const args = ["gateway", "--route", "entry", "--http", address, "--admin", admin];
  args.push("--control-plane", controlPlane, "--state-dir", stateDir);
  let program: Program;
  const start = async (): Promise<void> => {
    program = stage.weir("entry-gateway", args);
    await waitUntil("the gateway is ready", async () => (await fetch(`http://${admin}/ready`)).ok);
  };
  await start();
  const restart = async (): Promise<void> => {
    program.signal("SIGKILL");
    await program.exited;
    await start();
  };
  return { address, restart };
}
