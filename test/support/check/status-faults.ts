import type { ReportedStatus } from "../../../src/shared/core/status-report.ts";
import type { CheckFaultCase, FactsChange } from "./changes.ts";

export function withReported(of: Partial<ReportedStatus>): FactsChange {
  return (well) => ({ ...well, reported: well.reported && { ...well.reported, ...of } });
}

export function withClosedPort(name: string, isServiceUp: boolean): FactsChange {
  const port = { agentId: "web-1", address: "127.0.0.1:5432", reason: "the reason" };
  return withReported({ closedPorts: [{ ...port, service: `default/${name}`, isServiceUp }] });
}

function withSetupWarning(check: string): FactsChange {
  return withReported({
    setupWarnings: [{ agentId: "web-1", check, service: "staging/web", detail: "the detail" }],
  });
}

export const STATUS_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "name-has-several-addresses",
    change: withSetupWarning("name-has-several-addresses"),
    says: /The detail. Reported by web-1/,
    mends: /--address/,
  },
  {
    id: "upstream-closed",
    change: withClosedPort("db", false),
    says: /5432 of agent web-1: the reason/,
    mends: /weir endpoints db/,
  },
  {
    id: "service-port-closed",
    change: withClosedPort("orders", true),
    says: /5432 of agent web-1: the reason/,
    mends: /weir endpoints orders/,
  },
  {
    id: "agent-cannot-save",
    change: withReported({ saveErrors: [{ agentId: "web-1", error: "the disk is full" }] }),
    says: /disk is full/,
    mends: /--state-dir/,
  },
  {
    id: "docker-host-failing",
    change: withReported({
      dockerProblems: [
        {
          agentId: "host-1:docker",
          container: "",
          description: "cannot use Docker",
          isBlocking: true,
        },
      ],
    }),
    says: /use Docker/,
    mends: /docker info/,
  },
  {
    id: "container-not-joined",
    change: withReported({
      dockerProblems: [
        {
          agentId: "host-1:docker",
          container: "shop-web-1",
          description: "the label weir.mesh/prot is unknown",
          isBlocking: true,
        },
      ],
    }),
    says: /prot is unknown/,
    mends: /labels/,
  },
  {
    id: "container-misconfigured",
    change: withReported({
      dockerProblems: [
        {
          agentId: "host-1:docker",
          container: "shop-web-1",
          description: "it is privileged",
          isBlocking: false,
        },
      ],
    }),
    says: /privileged/,
    mends: /settings/,
  },
  {
    id: "problems-omitted",
    change: withReported({ omittedCount: 7 }),
    says: /not listed is 7/,
    mends: /weir check/,
  },
  {
    id: "unknown-name-called",
    change: withReported({
      unknownNames: [{ service: "default/odrers", count: 1, source: "default/web" }],
    }),
    says: /1 call failed .* default.web/,
    mends: /weir services/,
  },
];
