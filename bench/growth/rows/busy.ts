/** A mesh in which half of the services get requests, and one service in a hundred fails and loses packets. */
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { expectAll, expectText } from "../answers.ts";
import { http } from "../clients/http.ts";
import { idleFor, type Phase } from "../row.ts";
import { idsOf, namesOf, type Service } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";
import {
  busyIdsOf,
  busyServices,
  failingServices,
  REPORT_MS,
  startTraffic,
} from "../setup/traffic.ts";
import { command, readOfAll, readOfOne } from "./shapes.ts";

const page = (path: string) => (mesh: Mesh) => http(mesh.replica.admin, path);

const pageOfOne = (path: string) => (mesh: Mesh, service: Service) =>
  http(mesh.replica.admin, `${path}?service=${service.name}`);

const hasItsInstances = (answer: string, service: Service): void =>
  expectAll(answer, idsOf(service));

const hasItsTraffic = (answer: string, service: Service): void =>
  expectAll(answer, busyIdsOf(service));

const namesTheBusy = (answer: string, _: unknown, mesh: Mesh): void =>
  expectAll(answer, namesOf(busyServices(mesh)));

const namesTheFailing = (answer: string, _: unknown, mesh: Mesh): void =>
  expectAll(answer, namesOf(failingServices(mesh)));

const areAlarmsFiring = async (mesh: Mesh): Promise<void> =>
  namesTheFailing(await mesh.api.read("AdminService/ListAlarms"), undefined, mesh);

export const BUSY: Phase<Mesh> = {
  isBusy: true,
  async enter(mesh) {
    await mesh.ensureAgent("agent");
    await startTraffic(mesh);
    await waitUntil(() => areAlarmsFiring(mesh));
  },
  rows: [
    {
      name: "traffic_and_alarms",
      kind: "linear",
      serving: ["replica"],
      rhythm: { ...idleFor(REPORT_MS), warmUpMs: 0 },
      verify: areAlarmsFiring,
    },
    readOfAll("replica_metrics", page("/metrics")),
    readOfAll("dashboard_traffic", page("/traffic?imports&configured")),
    readOfAll("dashboard_trends", page("/trends?imports&configured"), namesTheBusy),
    readOfAll("dashboard_alarms", page("/alarms"), namesTheFailing),
    readOfAll("dashboard_findings", page("/findings"), namesTheFailing),
    readOfAll("dashboard_agents", page("/agents"), (answer, _, mesh) =>
      expectText(answer, `agent-of-${busyServices(mesh).at(-1)?.name}`),
    ),
    readOfAll(
      "dashboard_search",
      (mesh, service) => http(mesh.replica.admin, `/search?q=${idsOf(service)[0]}`),
      (answer, { name }) => expectText(answer, name),
    ),
    readOfOne("dashboard_status", page("/status"), (answer) => expectText(answer, "instanceCount")),
    readOfOne("dashboard_service_traffic", pageOfOne("/traffic"), hasItsTraffic),
    readOfOne("dashboard_service_instances", pageOfOne("/instances"), hasItsInstances),
    readOfOne("dashboard_service_routes", pageOfOne("/routes"), (answer) =>
      expectText(answer, "version=v1"),
    ),
    readOfAll("grpc_diagnose", ({ api }) => api.read("AdminService/Diagnose"), namesTheFailing),
    command("weir_stat", "linear", () => ["stat"]),
    command("weir_stat_one", "flat", ({ name }) => ["stat", name], hasItsTraffic),
    command("weir_access_callers", "linear", () => ["access", "callers"], namesTheBusy),
    command(
      "weir_check",
      "linear",
      (_, mesh) => ["check", "--agent", mesh.at("agent").admin, "--admin", mesh.replica.admin],
      namesTheFailing,
      [1],
    ),
  ],
};
