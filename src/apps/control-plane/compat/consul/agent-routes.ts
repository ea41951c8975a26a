import { hostOf } from "../../../../core/model/host-port.ts";
import { isLoopback } from "../../../../core/model/loopback.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { HttpAnswer } from "../../../../ports/http-answer.ts";
import { type CheckStatus, type ProgramHost, readCheck, readReport } from "./check-definition.ts";
import type { ConsulApiOptions, ConsulRoute } from "./consul-route.ts";
import { isOn } from "./lists.ts";
import { readService } from "./service-definition.ts";

const DONE: HttpAnswer = { status: 200, body: "" };

/** `/v1/agent`: what programs tell the agent of their machine. */
export function agentRoutes({ agent, host }: ConsulApiOptions): Record<string, ConsulRoute> {
  const report =
    (status: CheckStatus): ConsulRoute =>
    async ({ caller, query }, id) => {
      await agent.report(caller, id, { status, output: query.get("note") ?? "" });
      return DONE;
    };
  return {
    "PUT agent/service/register": async ({ caller, body, query }) => {
      const isWhole = isOn(query, "replace-existing-checks");
      await agent.register(caller, readService(body, programHost(caller, host)), isWhole);
      return DONE;
    },
    "PUT agent/service/deregister/": async ({ caller }, id) => {
      await agent.deregister(caller, id);
      return DONE;
    },
    "PUT agent/service/maintenance/": async ({ caller, query, signal }, id) => {
      if (!query.has("enable")) {
        throw invalidArgument([{ field: "enable", description: "is missing; say true or false" }]);
      }
      const reason = query.get("reason") ?? "";
      await agent.setMaintenance(caller, id, { isOn: isOn(query, "enable"), reason, signal });
      return DONE;
    },
    "PUT agent/check/register": async ({ caller, body }) => {
      const { serviceId, check } = readCheck(body, programHost(caller, host));
      await agent.addCheck(caller, serviceId, check);
      return DONE;
    },
    "PUT agent/check/deregister/": async ({ caller }, id) => {
      await agent.removeCheck(caller, id);
      return DONE;
    },
    "PUT agent/check/pass/": report("passing"),
    "PUT agent/check/warn/": report("warning"),
    "PUT agent/check/fail/": report("critical"),
    "PUT agent/check/update/": async ({ caller, body }, id) => {
      await agent.report(caller, id, readReport(body));
      return DONE;
    },
  };
}

/** @param here the host at which others reach this machine */
function programHost({ peer }: Principal, here: string): ProgramHost {
  const address = hostOf(peer).replace(/^::ffff:/, "");
  const isHere = isLoopback(peer.replace(/^::ffff:/, ""));
  return { address: isHere ? here : address, isHere };
}
