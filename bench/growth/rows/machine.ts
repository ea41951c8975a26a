/** One agent for 6 or 60 programs, each of which subscribes to all of 200 services and calls ten of them. */
import { freeAddress } from "../../../test/support/harness/free-port.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { expectAll, expectAmong, expectText } from "../answers.ts";
import { call, http } from "../clients/http.ts";
import { RHYTHMS, type Row, type Scene } from "../row.ts";
import { addressesOf, namesOf, type Service } from "../setup/catalog.ts";
import { Mesh } from "../setup/mesh.ts";
import { BETA } from "../setup/routes.ts";

const USUAL_PROGRAMS = 6;
const CALLED_SERVICES = 10;

function programsOf({ stage }: Mesh): string[] {
  return Array.from({ length: USUAL_PROGRAMS * stage.scale }, (_, i) => `program-${i}`);
}

function calledIn({ catalog }: Mesh): Service[] {
  return catalog.sample.slice(0, CALLED_SERVICES);
}

async function callFrom(mesh: Mesh, program: string, service: Service): Promise<void> {
  const answer = await call(mesh.at(program).address, service.name, "/", BETA);
  expectAmong(answer, addressesOf(service, "v2"));
}

const ROWS: readonly Row<Mesh>[] = [
  {
    name: "machine_request",
    kind: "flat",
    serving: ["machine_agent"],
    rhythm: RHYTHMS.request,
    run: (mesh) =>
      callFrom(mesh, mesh.catalog.pick(programsOf(mesh)), mesh.catalog.pick(calledIn(mesh))),
  },
  {
    name: "machine_metrics",
    kind: "linear",
    serving: ["machine_agent"],
    rhythm: RHYTHMS.list,
    async run(mesh) {
      const page = await http(mesh.at("machine_agent").admin, "/metrics");
      expectAll(page, namesOf(calledIn(mesh)));
      for (const program of programsOf(mesh)) expectText(page, `${program}"`);
    },
  },
];

export const MACHINE: Scene<Mesh> = {
  name: "a machine's agent",
  async start(stage) {
    const mesh = await Mesh.fill(stage, await stage.product.startServer(), 1);
    const programs: object[] = [];
    for (const service of programsOf(mesh)) {
      mesh.addPort(service, await freeAddress());
      programs.push({ service, listen: mesh.at(service).address });
    }
    const settings = { programs, subscribe: "*" };
    mesh.add(
      "machine_agent",
      await stage.product.startProxy("agent", mesh.replica.address, settings),
    );
    for (const program of programsOf(mesh))
      for (const service of calledIn(mesh)) await waitUntil(() => callFrom(mesh, program, service));
    return mesh;
  },
  phases: [{ rows: ROWS }],
};
