/** The controls: normal events, after which `weir check` must report no new problem. */
import { setTimeout as delay } from "node:timers/promises";
import type { Method } from "./application-protocol.ts";
import { type Effect, NEXT_VERSION, type Scenario, type Scene } from "./scenario.ts";
import type { Instance } from "./shop.ts";

function callsServedBy(instances: readonly Instance[], records = 3): Effect {
  return { records, isShownBy: ({ instance }) => instances.some(({ id }) => id === instance) };
}

function callsOf({ target }: Scene, wanted: Method, records: number): Effect {
  return {
    records,
    isShownBy: ({ service, method, result }) =>
      service === target.name && method === wanted && result !== "failed",
  };
}

export const CONTROLS: Readonly<Record<string, Scenario>> = {
  deploy: {
    async make({ shop, target, instances }) {
      for (const old of instances) await shop.launch(old, { version: NEXT_VERSION }, old);
      return {
        description: `${target.name} gets a new version through reloads`,
        effect: callsServedBy(shop.instancesOf(target)),
      };
    },
  },
  restart: {
    apart: { isolation: "command" },
    async make({ shop, target, first }) {
      await shop.retire(first);
      const next = await shop.startUnderAgent(target, first.machine, NEXT_VERSION);
      return {
        description: `${first.id} under \`weir agent -- COMMAND\` gets SIGTERM, and is replaced`,
        effect: callsServedBy([next]),
      };
    },
  },
  drain: {
    async make({ operator, target, instances, first }) {
      await operator.weir("drain", target.name, first.id);
      return {
        description: `${first.id} is drained`,
        effect: callsServedBy(instances.slice(1), 10),
      };
    },
  },
  maintenance: {
    async make({ operator, site, shop, instances }) {
      const { spareMachine } = shop.graph;
      await operator.weir("maintenance", "start", site.machine(spareMachine).ip);
      return {
        description: `${spareMachine} is in maintenance`,
        effect: callsServedBy(instances, 10),
      };
    },
  },
  "scale-up": {
    async make({ shop, target, instances }) {
      const added = await Promise.all(instances.map((one) => shop.launch(one)));
      return {
        description: `${target.name} grows to four instances`,
        effect: callsServedBy(added),
      };
    },
  },
  "scale-down": {
    async make({ shop, target, instances, first }) {
      await shop.retire(first);
      return {
        description: `${target.name} shrinks to one instance`,
        effect: callsServedBy(instances.slice(1), 10),
      };
    },
  },
  burst: {
    async make(scene) {
      const { shop, target } = scene;
      const stop = await shop.addLoad({ service: target, method: "Lookup", perSecond: 100 });
      await delay(4_000);
      await stop();
      return {
        description: `${target.name} gets 100 calls a second for 4 s`,
        effect: callsOf(scene, "Lookup", 250),
      };
    },
  },
  "not-found": {
    async make(scene) {
      const { shop, target } = scene;
      await shop.addLoad({ service: target, method: "Missing", perSecond: 4 });
      return {
        description: `clients ask ${target.name} for items that do not exist`,
        effect: callsOf(scene, "Missing", 60),
      };
    },
  },
  streams: {
    async make({ shop }) {
      // The first two services speak HTTP and gRPC. The client ends the short streams, and the server the long ones.
      for (const service of shop.graph.services.slice(0, 2))
        for (const timeoutMs of [5_000, 60_000])
          await shop.addLoad({ service, method: "Follow", perSecond: 0.7, timeoutMs });
      return {
        description: "clients follow event streams and gRPC streams, and cancel half of them",
        effect: {
          records: 40,
          isShownBy: ({ method, result }) => method === "Follow" && result === "ok",
        },
      };
    },
  },
};
