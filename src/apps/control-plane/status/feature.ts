import { serviceNameFromWire } from "../../../api/grpc/lease-keys.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { AdminRequest } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import type { Guard } from "../rights/guard.ts";
import { type StatusService, statusService } from "./io/status-server.ts";
import { collectReportedStatus, type StatusSource } from "./reported-status.ts";

export const status = {
  open(parts: StatusSource & { readonly guard: Guard }) {
    const api: StatusService = {
      get(caller, request) {
        if (request.service === "") {
          parts.guard.allowAll(caller, "inspect");
          return collectReportedStatus(parts, request.namespace);
        }
        const { namespace, service } = serviceNameFromWire(request);
        parts.guard.allow(caller, "list", serviceKey(namespace, service));
        return collectReportedStatus(parts, namespace, service);
      },
    };
    const page = ({ caller, query }: AdminRequest): HttpAnswer => ({
      status: 200,
      body: api.get(caller, {
        namespace: query.get("namespace") ?? "",
        service: query.get("service") ?? "",
      }),
    });
    return { api, grpc: () => [statusService(api)], pages: { "/reported": page } };
  },
};
