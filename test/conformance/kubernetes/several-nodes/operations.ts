/** What happens to the cluster while the callers run. Each operation fails unless Kubernetes confirms its effect. */
import { setTimeout as delay } from "node:timers/promises";
import type { GroupNode, NodeGroup } from "../node/node-group.ts";
import type { Fault, OperationFacts } from "./judge.ts";
import { NODES, SIDES } from "./manifests.ts";
import type { PodHistory } from "./pod-history.ts";
import { CURRENT_RELEASE, type Site, STEP_TIMEOUT_MS } from "./site.ts";
import { tryWaysIn, type WaysOutcome } from "./ways-in.ts";

/** How long a node stays away after its pods have moved, so that the calls show the cluster without it. */
const ABSENCE_MS = 8_000;

export interface Surroundings {
  readonly group: NodeGroup;
  readonly site: Site;
  readonly history: PodHistory;
  /** Receives the outcome of the operation `ways-in`. */
  readonly waysIn: WaysOutcome[];
}

export interface Operation
  extends Pick<OperationFacts, "name" | "hasEarlierAgents" | "lacksGateway"> {
  /** Whether the injected side has no agents at first. */
  readonly startsPlain?: true;
  perform(surroundings: Surroundings): Promise<Fault> | Promise<void>;
}

/** In this order, each fault hits a node that runs a pod of the movable workload. */
export const OPERATIONS: readonly Operation[] = [
  {
    name: "upgrade",
    hasEarlierAgents: true,
    async perform({ site }) {
      await site.upgrade(CURRENT_RELEASE);
      await site.restart();
    },
  },
  { name: "rolling-update", perform: ({ site }) => site.restart() },
  ...NODES.map((node) => ({
    name: `drain-${node}`,
    perform: (all: Surroundings) => drain(all, node),
  })),
  {
    name: "node-death",
    perform: (all) =>
      loseNode(all, "node-1", "death", {
        async begin({ machine, network }) {
          // Disconnect first, because the kernel would close the connections of the killed processes.
          network.disconnect();
          await machine.cutPower();
        },
        end({ machine, network }) {
          network.renew();
          machine.boot();
        },
      }),
  },
  {
    name: "stopped-kubelet",
    perform: (all) =>
      loseNode(all, "node-2", "kubelet", {
        begin: ({ machine }) => machine.stopKubelet(),
        end: ({ machine }) => machine.startKubelet(),
      }),
  },
  {
    name: "partition",
    perform: (all) =>
      loseNode(all, "node-3", "partition", {
        begin: ({ network }) => network.disconnect(),
        end: ({ network }) => network.connect(),
      }),
  },
  {
    name: "ways-in",
    async perform({ group, site, waysIn }) {
      waysIn.push(await tryWaysIn(group, site));
    },
  },
  { name: "label-removal", lacksGateway: true, perform: ({ site }) => site.removeAgents() },
  {
    name: "adoption",
    lacksGateway: true,
    startsPlain: true,
    perform: ({ site }) => site.restart(true),
  },
  {
    name: "uninstall",
    lacksGateway: true,
    async perform({ site }) {
      await site.removeAgents();
      await site.settle();
      await site.uninstall();
    },
  },
];

async function drain({ group, site, history }: Surroundings, node: string): Promise<void> {
  const residents = history.pods.filter((pod) => pod.node === node);
  const flags = ["--delete-emptydir-data", "--ignore-daemonsets", `--timeout=${STEP_TIMEOUT_MS}ms`];
  const output = await group.cluster.kubectl(["drain", node, ...flags]);
  const evicted = residents.filter(({ name }) => output.includes(`pod/${name} evicted`));
  for (const namespace of ["weir", ...SIDES])
    if (!evicted.some((pod) => pod.namespace === namespace))
      throw new Error(`the drain evicted no pod of the namespace ${namespace}: ${output}`);
  await site.waitForMove(node);
  await delay(ABSENCE_MS);
  await group.cluster.kubectl(["uncordon", node]);
}

interface FaultSteps {
  begin(node: GroupNode): Promise<void> | void;
  end(node: GroupNode): void;
}

async function loseNode(
  { group, site }: Surroundings,
  node: string,
  kind: Fault["kind"],
  steps: FaultSteps,
): Promise<Fault> {
  const [plain, injected] = SIDES.map((side) => site.placement(side));
  if (plain !== injected) throw new Error(`the sides differ: ${plain}, and ${injected}`);
  const startMs = Date.now();
  await steps.begin(group.node(node));
  await group.waitForNode(node, "Unknown");
  const noticedMs = Date.now();
  await site.waitForMove(node);
  await delay(ABSENCE_MS);
  const endMs = Date.now();
  steps.end(group.node(node));
  await group.waitForNode(node, "True");
  return { kind, node, startMs, noticedMs, endMs };
}
