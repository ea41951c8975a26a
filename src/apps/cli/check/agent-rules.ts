import { formatDuration } from "../../../core/model/duration-text.ts";
import { portOf } from "../../../core/model/host-port.ts";
import { endOf } from "../../../diagnosis/gateway-rules.ts";
import { type Found, NEAR_LIMIT, onlyIf } from "../../../diagnosis/rule.ts";
import type { AgentPages, CheckRule, LocalAgentFacts } from "./facts.ts";

/** With fewer refusals, their share says nothing. */
const MIN_REFUSED = 10;

/** Above one in ten, the budget is exhausted permanently and not only during spikes. */
const REFUSED_SHARE = 0.1;

const EXPIRY_WARNING_MS = 14 * 86_400_000;

function isShortOfFiles({ openFiles: { count, limit } }: AgentPages): boolean {
  return limit > 0 && count > limit * NEAR_LIMIT;
}

function fixOfWaiting(whyNotReady: string): string {
  return whyNotReady.includes("there is no Route")
    ? "weir apply -f ROUTE_FILE    # or correct the gateway's --route"
    : "weir register SERVICE HOST:PORT    # the services that it waits for; or remove them from subscribe: in its settings";
}

function ofAgent(
  find: (pages: AgentPages, agent: LocalAgentFacts) => readonly Found[],
): CheckRule["find"] {
  return ({ agent }) => agent?.pages && find(agent.pages, agent);
}

/** Instances in these states never register again by themselves; each with what to do. */
const FINAL: Readonly<Record<string, string>> = {
  refused: "correct the field in the agent's settings, and restart it",
  superseded:
    "give one of the two instances another id in its agent's settings, and restart that agent",
  evicted: "restart the agent if the instance may serve again",
};

export const AGENT_RULES: readonly CheckRule[] = [
  {
    id: "agent-unreachable",
    severity: "error",
    title: "The agent given with --agent does not answer",
    why: "Applications beside it cannot send requests through the mesh.",
    find: ({ agent }) =>
      agent &&
      onlyIf(agent.isAsked && agent.pages === undefined && !agent.asksForToken, () => ({
        subject: agent.address,
        what: `No agent's admin port answers at ${agent.address}: ${agent.port.detail}.`,
        fix: `weir agent --admin ${agent.address}    # on that machine; or name another one with --agent HOST:PORT`,
      })),
  },
  {
    id: "agent-asks-token",
    severity: "info",
    title: "The agent's admin port requires a token",
    why: "The agent's own state could not be checked.",
    find: ({ agent }) =>
      agent &&
      onlyIf(agent.asksForToken, () => ({
        subject: agent.address,
        what: "It answers only requests with a token.",
        fix: `curl -H "Authorization: Bearer $(cat TOKEN_FILE)" http${agent.port.kind === "tls" ? "s" : ""}://${agent.address}/endpoints`,
      })),
  },
  {
    id: "agent-not-ready",
    severity: "error",
    title: "The agent is not ready",
    why: "Load balancers send it no requests, and `weir agent -- COMMAND` does not start its command yet.",
    find: ofAgent(({ id, isReady, whyNotReady, controlPlane }) =>
      onlyIf(!isReady, () => ({
        subject: `agent ${id}`,
        what: `It is not ready: ${whyNotReady}.`,
        fix: controlPlane.isConnected
          ? fixOfWaiting(whyNotReady)
          : `weir check --server ${controlPlane.address || "HOST:PORT"}`,
      })),
    ),
  },
  {
    id: "agent-control-plane-lost",
    severity: "error",
    title: "The agent has no connection to a control plane",
    why: "It uses the endpoints it last knew: new instances get no requests, and instances that are gone cost failed attempts.",
    find: ofAgent(({ id, controlPlane }) =>
      onlyIf(!controlPlane.isConnected, () => ({
        subject: `agent ${id}`,
        what: `It cannot reach ${controlPlane.address || "its control plane"}${controlPlane.problem === "" ? "" : `: ${controlPlane.problem}`}.`,
        fix: `weir check --server ${controlPlane.address || "HOST:PORT"}    # if the address is wrong: weir agent --control-plane HOST:PORT`,
      })),
    ),
  },
  {
    id: "agent-serves-saved",
    severity: "warning",
    title: "The agent uses endpoints from its last-known-good file",
    why: "The control plane has not confirmed them since the agent started; the file may be up to a day old.",
    find: ofAgent(({ id, services, controlPlane }) => {
      const saved = services.filter(({ origin }) => origin === "saved");
      const ages = saved.map(({ ageMs }) => ageMs ?? 0);
      return onlyIf(saved.length > 0, () => ({
        subject: `agent ${id}`,
        what: `${saved.map(({ service }) => service).join(", ")} from the file${Math.max(...ages) > 0 ? `, up to ${formatDuration(Math.max(...ages))} old` : ""}.`,
        fix: `weir check --server ${controlPlane.address || "HOST:PORT"}    # this ends once the control plane answers and has settled`,
      }));
    }),
  },
  {
    id: "agent-open-files",
    severity: "error",
    title: "The agent has nearly reached its limit of open files",
    why: "Each connection needs one; close to the limit, the agent refuses new connections.",
    find: ofAgent((pages) =>
      onlyIf(isShortOfFiles(pages), () => ({
        subject: `agent ${pages.id}`,
        what: `${pages.openFiles.count} of at most ${pages.openFiles.limit} files and sockets are open.`,
        fix: "ulimit -n 65536 && weir agent    # systemd: LimitNOFILE=65536; ss -tnp shows which programs hold the connections",
      })),
    ),
  },
  {
    id: "agent-listener-unreachable",
    severity: "error",
    title: "The agent's port for requests does not answer",
    why: "Applications get connection errors although the agent runs.",
    find: ({ agent }) => {
      if (agent?.pages?.listener === undefined || isShortOfFiles(agent.pages)) return undefined;
      const { address, port } = agent.pages.listener;
      return onlyIf(!["http1", "tls", "http2"].includes(port.kind), () => ({
        subject: address,
        what: `The agent's port for requests, ${address}, does not answer HTTP: ${port.detail}.`,
        fix: `weir agent --listen ${address}    # restart it; ss -ltnp 'sport = :${portOf(address)}' shows which process holds the port`,
      }));
    },
  },
  {
    id: "agent-instance-not-registered",
    severity: "error",
    title: "An instance of the agent was refused, superseded or evicted",
    why: "It may be running, but it gets no requests through the mesh.",
    find: ofAgent(({ instances }) =>
      instances
        .filter(({ status }) => Object.hasOwn(FINAL, status))
        .map(({ key, status, detail }) => ({
          subject: key,
          what: `It was ${status}${detail === "" ? "" : `: ${detail}`}.`,
          fix: `instances: [{ id: ... }]    # ${FINAL[status]}`,
        })),
    ),
  },
  {
    id: "agent-instance-unhealthy",
    severity: "warning",
    title: "A local instance of the agent fails its health probe",
    why: "It gets no requests until the probe succeeds.",
    find: ofAgent(({ instances }) =>
      instances
        .filter(({ status, health }) => status === "registered" && health === "unhealthy")
        .map(({ key, detail }) => ({
          subject: key,
          what: `Its probe fails${detail === "" ? "" : `: ${detail}`}.`,
          fix: "probe: { http: /healthz }    # the application must answer with 200: curl -v http://127.0.0.1:PORT/healthz",
        })),
    ),
  },
  {
    id: "agent-unknown-policy",
    severity: "warning",
    title: "The agent does not know the balancing policy of a service",
    why: "It uses its own default policy instead.",
    find: ofAgent(({ services, version }) =>
      services
        .filter(({ unknownPolicy }) => unknownPolicy !== "")
        .map(({ service, unknownPolicy }) => ({
          subject: service,
          what: `The agent (${version}) does not know ${unknownPolicy}.`,
          fix: `services: [{ name: ${service}, policy: least_request }]    # in the agent's settings; or update the agent`,
        })),
    ),
  },
  {
    id: "agent-certificate-expires",
    severity: "warning",
    title:
      "The certificate of a gateway's or an agent's port expires within 14 days (error: has expired)",
    why: "Clients refuse an expired certificate, so all their requests fail.",
    find: ({ agent, wallMs }) =>
      agent?.pages?.certificates
        .filter(({ expiresAtMs }) => expiresAtMs - wallMs < EXPIRY_WARNING_MS)
        .map(({ file, expiresAtMs }) => ({
          subject: file,
          what: endOf(expiresAtMs, wallMs),
          fix: "certbot renew    # or replace the file and its key in another way; the program reads them by itself",
          ...(expiresAtMs <= wallMs && { severity: "error" as const }),
        })),
  },
  {
    id: "retries-refused",
    severity: "warning",
    title: "The retry budget refuses more than a tenth of the retries",
    why: "Applications see failures that a retry would have hidden; the budget keeps retries from overloading the remaining instances.",
    find: ofAgent(({ retries }) =>
      retries
        .filter(
          ({ made, refused }) =>
            refused >= MIN_REFUSED && refused / (made + refused) > REFUSED_SHARE,
        )
        .map(({ service, made, refused }) => ({
          subject: service,
          what: `${refused} of ${made + refused} retries were refused since the agent started.`,
          fix: "retries: { budgetPercent: 40 }    # only after repairing the failing instances: weir endpoints shows them",
        })),
    ),
  },
];
