/** A reader and an operator log in to a strict cluster, in which a gateway calls an HTTP service and a gRPC service. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freeAddress } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startAgent } from "../harness/agents.ts";
import { type SecuredControlPlane, startSecuredControlPlane } from "../harness/control-plane.ts";
import { startWordServer } from "../harness/protocols.ts";
import type { Stage } from "../harness/stage.ts";
import type { DashboardPageDriver } from "./dashboard-page.ts";
import { instanceSettings, keepCalling, startApplication } from "./sample-service.ts";
import type { Scenario } from "./scenario.ts";

const RESOURCES = `
- kind: Route
  name: edge
  spec:
    rules: [{ name: storefront, matches: [{ host: shop.test }], backends: [{ service: web }] }]
`;

const REFUSE_WEB = `
- kind: Access
  name: echo
  spec: { allow: [{ callers: [billing] }] }
`;

export const secured: Scenario = async (stage, open) => {
  const plane = await startSecuredControlPlane(stage);
  const { weir } = plane;
  await waitUntil("the mesh is strict", () => weir("security", "strict"));
  await startServices(stage, plane);
  const bearer = (role: string, name: string, ...more: string[]) =>
    weir("token", "create", "--role", role, "--name", name, "--bearer", ...more);
  const expired = await bearer("reader", "late", "--ttl", "1s");
  const [reader, operator] = [
    await bearer("reader", "monitor"),
    await bearer("operator", "on-call"),
  ];
  const page = await open(plane.adminAddress);
  await logIn(page, reader.slice(0, -3), "The token is cut off");
  await logIn(page, `${reader.slice(0, 20)}…`, "The token contains “…”");
  await logIn(page, await weir("token", "create", "--service", "web"), "This is a join token");
  await logIn(page, "a-password", "The server rejected this token");
  await logIn(page, expired, "has expired");
  await page.check("the login");
  await logIn(page, ` Bearer "${reader}" `, "reader/monitor");

  await page.rowShows("edge", "gateway");
  await page.open("#/services/default/edge");
  await page.shows("Hosts: shop.test");
  await page.rowShows("web", /100/);
  await page.check("a gateway");
  await page.open("#/topology");
  await page.page.locator(".node.gateway").waitFor();
  await page.page.locator(".call .lock").nth(1).waitFor();
  await page.check("encrypted calls");
  await page.open("#/services/default/echo");
  await page.rowShows("test.Echo/Say", /100/);
  await page.change("Drain", "echo-1", "reader/monitor");

  await page.page.getByRole("button", { name: "Sign out" }).click();
  await logIn(page, operator, "operator/on-call");
  await page.weigh("echo-1", 250);
  await apply(stage, plane, REFUSE_WEB);
  await page.rowShows("test.Echo/Say", "refused");
  await page.check("refused gRPC calls");
  await page.open("#/services/default/echo/requests");
  await page.rowShows("/test.Echo/Say", /PERMISSION_DENIED failed.*web/);

  await page.open("#/");
  await page.shows("with problems");
  await weir("token", "revoke", operator.split(".")[1] ?? "");
  await page.shows("The server rejected this token");
  await page.page.locator("tbody tr").waitFor({ state: "detached" });
};

async function startServices(stage: Stage, plane: SecuredControlPlane): Promise<void> {
  const { address: controlPlane, weir } = plane;
  const start = async (service: string, port: number, protocol: string) => {
    const instances = [instanceSettings(service, `${service}-1`, port, protocol)];
    const join = await weir("token", "create", "--service", service);
    return startAgent(stage, { id: `at-${service}`, controlPlane, config: { join, instances } });
  };
  await start("echo", await startWordServer(stage, "grpc", (word) => word), "grpc");
  const web = await start("web", (await startApplication()).port, "http1");
  await apply(stage, plane, RESOURCES);
  const [http, admin] = [await freeAddress(), await freeAddress()];
  stage.weir("gateway", [
    ...["gateway", "--route", "edge", "--http", http, "--admin", admin],
    ...["--state-dir", "gateway", "--server", controlPlane],
    ...["--join", await weir("token", "create", "--service", "edge")],
  ]);
  await waitUntil("the gateway is ready", async () => (await fetch(`http://${admin}/ready`)).ok);
  keepCalling(stage, `http://${http}`, "shop.test");
  keepCalling(stage, web.origin, "echo.weir", "grpc");
}

async function apply(
  stage: Stage,
  { weir }: SecuredControlPlane,
  resources: string,
): Promise<void> {
  const file = join(stage.directory, "resources.yaml");
  await writeFile(file, resources);
  await weir("apply", "-f", file);
}

async function logIn(driver: DashboardPageDriver, token: string, result: string): Promise<void> {
  await driver.page.getByLabel("Token").fill(token);
  await driver.page.keyboard.press("Enter");
  await driver.shows(result);
}
