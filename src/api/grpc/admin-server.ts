import type { handleUnaryCall } from "@grpc/grpc-js";
import { AGENT_CONVERTER } from "../../discovery/agent-status.ts";
import {
  type AdminServiceServer,
  AdminServiceService,
  type DiagnoseRequest,
  type GetTrafficRequest,
  GetTrafficResponse,
  InstanceFigures,
  type ListTrafficRequest,
  ListTrafficResponse,
  ServiceFigures,
} from "../../gen/weir/v1/admin.ts";
import { CLUSTER_MESSAGE, STANDALONE_CLUSTER_SUMMARY } from "../../replication/cluster-status.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { invalidArgument } from "../../shared/core/violations.ts";
import { unaryHandler } from "../../shared/grpc/server/handler.ts";
import { msToDuration } from "../../shared/wire/duration.ts";
import { ALARM_REPORT_CODEC, type AlarmReport } from "../alarms.ts";
import { SERVICE_CALLERS_CODEC } from "../callers.ts";
import { diagnosisToWire } from "../diagnosis.ts";
import type { Diagnosis, DiagnosisQuestion } from "../finding.ts";
import type { AdminService, RegistryService } from "../registry-service.ts";
import { SERVER_STATUS_CODEC } from "../server.ts";
import { INSTANCE_TRAFFIC_CODEC, SERVICE_TRAFFIC_CODEC, TRAFFIC_DETAIL_CODEC } from "../traffic.ts";
import type { TrafficService } from "../traffic-service.ts";
import {
  leaseKeyFromWire,
  namespaceFromWire,
  pageFromWire,
  serviceNameFromWire,
} from "./lease-keys.ts";
import { alreadyEncoded, encodeLongResponse } from "./long-response.ts";

/** The texts of a question appear in every finding, so their length multiplies. */
const MAX_QUESTION_TEXT = 1_000;

/** The field numbers of `services` in ListTrafficResponse, and of `instances` in GetTrafficResponse. */
const SERVICES = 1;
const INSTANCES = 2;

export const adminDefinition = {
  ...AdminServiceService,
  listTraffic: { ...AdminServiceService.listTraffic, responseSerialize: alreadyEncoded },
  getTraffic: { ...AdminServiceService.getTraffic, responseSerialize: alreadyEncoded },
};

type AdminHandlers = Pick<
  AdminServiceServer,
  Exclude<keyof AdminServiceService, "listTraffic" | "getTraffic">
> & {
  readonly listTraffic: handleUnaryCall<ListTrafficRequest, Buffer>;
  readonly getTraffic: handleUnaryCall<GetTrafficRequest, Buffer>;
};

export interface AlarmsService {
  report(): AlarmReport;
  diagnose(question: DiagnosisQuestion): Promise<Diagnosis>;
}

function questionFromWire(request: DiagnoseRequest): DiagnosisQuestion {
  const { clientVersion, serverAddress, commandFlags } = request;
  if (clientVersion.length + serverAddress.length + commandFlags.length > MAX_QUESTION_TEXT) {
    const description = `must have at most ${MAX_QUESTION_TEXT} characters together with client_version and server_address`;
    throw invalidArgument([{ field: "command_flags", description }]);
  }
  return { ...request, namespace: namespaceFromWire(request) };
}

export function adminHandlers(
  admin: AdminService,
  registry: RegistryService,
  traffic: TrafficService,
  alarms?: AlarmsService,
): AdminHandlers {
  return {
    listAgents: unaryHandler((request, { principal }) => {
      const page = admin.agents(principal, pageFromWire(request));
      const { nextPageToken } = page;
      return {
        agents: page.items.map(AGENT_CONVERTER.write),
        nextPageToken,
        replicaId: admin.replicaId,
      };
    }),
    evict: unaryHandler(async ({ lease }, { principal }) => ({
      registrationId: await registry.evict(principal, leaseKeyFromWire(lease, "lease")),
    })),
    getStatus: unaryHandler((_request, { principal }) =>
      SERVER_STATUS_CODEC.write({ ...admin.status(principal), ...admin.resources(principal) }),
    ),
    listMembers: unaryHandler((_request, { principal }) =>
      CLUSTER_MESSAGE.write(admin.cluster(principal) ?? STANDALONE_CLUSTER_SUMMARY),
    ),
    listAlarms: unaryHandler((_request, { principal }) => {
      // Only checks the permission: `status` throws if the caller may not read the server's status.
      admin.status(principal);
      const report = alarms?.report() ?? { alarms: [], channels: [], isSending: false };
      return ALARM_REPORT_CODEC.write({
        ...report,
        alarms: admin.redacted(principal, report.alarms),
      });
    }),
    diagnose: unaryHandler(async (request, { principal }) => {
      admin.status(principal);
      if (alarms === undefined)
        throw new MeshError("UNIMPLEMENTED", "this server makes no diagnosis");
      const { findings, ...rest } = await alarms.diagnose(questionFromWire(request));
      return diagnosisToWire({ ...rest, findings: admin.redacted(principal, findings) });
    }),
    listTraffic: unaryHandler(async (request, { principal }) => {
      const { items, nextPageToken } = await traffic.list(
        principal,
        namespaceFromWire(request),
        pageFromWire(request),
      );
      const head = ListTrafficResponse.encode({ services: [], nextPageToken });
      return encodeLongResponse(head.finish(), SERVICES, items, (one) =>
        ServiceFigures.encode(SERVICE_TRAFFIC_CODEC.write(one)).finish(),
      );
    }),
    listCallers: unaryHandler(async (request, { principal }) => {
      const all = { namespace: namespaceFromWire(request), service: "" };
      const of = request.service === "" ? all : serviceNameFromWire(request);
      const { items, nextPageToken, observedMs } = await traffic.callers(
        principal,
        of,
        pageFromWire(request),
      );
      return {
        services: items.map(SERVICE_CALLERS_CODEC.write),
        nextPageToken,
        observed: msToDuration(observedMs),
      };
    }),
    getTraffic: unaryHandler(async (request, { principal }) => {
      const { namespace, service } = serviceNameFromWire(request);
      const detail = await traffic.detail(principal, serviceKey(namespace, service));
      const head = GetTrafficResponse.encode(
        TRAFFIC_DETAIL_CODEC.write({ ...detail, instances: [] }),
      );
      return encodeLongResponse(head.finish(), INSTANCES, detail.instances, (one) =>
        InstanceFigures.encode(INSTANCE_TRAFFIC_CODEC.write(one)).finish(),
      );
    }),
  };
}
