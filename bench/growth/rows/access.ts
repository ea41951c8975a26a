/** Two agents of a secured mesh, and a service with 100 or 1,000 Access rules of ten paths each. */
import { join } from "node:path";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { freeAddress } from "../../../test/support/harness/free-port.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { expectText } from "../answers.ts";
import { http } from "../clients/http.ts";
import { RHYTHMS, type Row, type Scene, type Setup, type Stage } from "../row.ts";
import { startBackend } from "../setup/backend.ts";
import { newFile } from "../setup/product.ts";

const USUAL_RULES = 100;
const PATHS_PER_RULE = 10;

interface Guarded extends Setup {
  readonly stage: Stage;
  /** Calls the service, and requires this status. */
  call(path: string, status: number): Promise<string>;
}

const pathOf = (rule: number, path: number): string => `/api/t${rule}/o${path}`;

/** @param path below `PATHS_PER_RULE` for a path that a rule allows */
function drawPath({ random, scale }: Stage, path = Math.floor(random() * PATHS_PER_RULE)): string {
  return pathOf(Math.floor(random() * USUAL_RULES * scale), path);
}

const REQUEST = { kind: "flat", serving: ["service_agent"], rhythm: RHYTHMS.request } as const;

const ROWS: readonly Row<Guarded>[] = [
  {
    name: "request_access_rules",
    ...REQUEST,
    run: async ({ call, stage }) => expectText(await call(drawPath(stage), 200), "127.0.0.1"),
  },
  {
    name: "request_access_refused",
    ...REQUEST,
    run: async ({ call, stage }) => void (await call(drawPath(stage, PATHS_PER_RULE), 403)),
  },
];

export const ACCESS: Scene<Guarded> = {
  name: "access rules",
  async start(stage) {
    const { product, scale } = stage;
    const folder = Fixture.current.newFolder();
    const [stateDir, identity] = [join(folder, "server"), join(folder, "operator")];
    await product.command(["init", "--state-dir", stateDir, "--identity", identity]);
    const { address } = await product.startServer({ stateDir });
    const operate = async (...args: string[]): Promise<string> =>
      (await product.command([...args, "--server", address, "--identity", identity])).output;
    const startAgent = async (service: string, settings: object) => {
      const token = /weir-join-\S+/.exec(await operate("token", "create", "--service", service));
      return product.startProxy("agent", address, { join: token?.[0], ...settings });
    };
    const allow = Array.from({ length: USUAL_RULES * scale }, (_, rule) => ({
      callers: ["web"],
      methods: ["GET"],
      paths: Array.from({ length: PATHS_PER_RULE }, (_, path) => pathOf(rule, path)),
    }));
    const access = { kind: "Access", name: "orders", spec: { allow } };
    await operate("apply", "-f", newFile("access.json", JSON.stringify(access)));
    const [port, inbound] = [await startBackend(["127.0.0.1"]), await freeAddress()];
    const [orders, web] = await Promise.all([
      startAgent("orders", { instances: [{ service: "orders", port, inbound }] }),
      startAgent("web", {}),
    ]);
    const call: Guarded["call"] = (path, status) =>
      http(web.address, path, { headers: { host: "orders.weir" }, status });
    await waitUntil("the service responds", () => call(pathOf(0, 0), 200));
    return { processes: new Map([["service_agent", [orders]]]), stage, call };
  },
  phases: [{ rows: ROWS }],
};
