import { AGENT_CONTAINER } from "../../../../shared/kubernetes/core/pod-readiness.ts";
import {
  CAPTURE_CONTAINER,
  type Container,
  isCaptured,
  type JsonPatchEdit,
  type Pod,
} from "./pod.ts";
import { restrictedSecurityContext } from "./pod-access.ts";
import { upsertByNameEdits } from "./pod-edits.ts";

interface AgentContainer extends Pick<Container, "name"> {
  readonly image: string;
  readonly args: readonly string[];
  readonly env: readonly object[];
  readonly resources: object;
}

/**
 * Places the agent first, so that other init containers can call services too, and the container that installs the
 * nftables rules next to it. With capture, the agent needs the rules at its start. Otherwise they come directly after
 * it, which is still before any application listens.
 */
export function initContainerEdits(
  pod: Pod,
  agent: AgentContainer,
  isRedirected: boolean,
): JsonPatchEdit[] {
  const path = ["spec", "initContainers"];
  const given = pod.spec.initContainers;
  const former = given?.findIndex(({ name }) => name === CAPTURE_CONTAINER) ?? -1;
  const others = given?.filter((_, i) => i !== former);
  const edits = upsertByNameEdits(path, others, [agent], true);
  if (former >= 0) edits.unshift({ op: "remove", path: [...path, former] });
  if (!isRedirected && !isCaptured(pod)) return edits;
  const agentIndex = Math.max(0, others?.findIndex(({ name }) => name === AGENT_CONTAINER) ?? 0);
  const index = isCaptured(pod) ? agentIndex : agentIndex + 1;
  return [...edits, { op: "add", path: [...path, index], value: captureContainer(agent) }];
}

/** The container exits once the rules are set, so the agent needs no privileges. */
function captureContainer({ image, args, env, resources }: AgentContainer): object {
  const securityContext = {
    ...restrictedSecurityContext(),
    capabilities: { drop: ["ALL"], add: ["NET_ADMIN"] },
    runAsNonRoot: false,
    runAsUser: 0,
  };
  return {
    name: CAPTURE_CONTAINER,
    image,
    args: ["capture", ...args.slice(1)],
    env,
    resources,
    securityContext,
  };
}
