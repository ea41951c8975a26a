/** The kinds of faults. Each one says what it has injected, and how the applications notice it. */
import { type CallRecord, type Defect, pathOf } from "./application-protocol.ts";
import { DATABASE, pick, type Service } from "./graph.ts";
import type { Cause } from "./judge.ts";
import { type Change, type Effect, NEXT_VERSION, type Scenario, type Scene } from "./scenario.ts";
import type { Instance } from "./shop.ts";

/** Just below the shortest time after which Linux sends a lost packet again. */
const RETRANSMISSION_MS = 190;

const SLOW_MS = 3_000;

function failuresOf({ name }: Pick<Service, "name">, records = 10): Effect {
  return { records, isShownBy: ({ service, result }) => service === name && result === "failed" };
}

function spoiledAttempts(records: number): Effect {
  return { records, isShownBy: ({ result }) => result === "spoiled" };
}

/** A fault of one instance. Its service may be the subject, if the finding names the instance. */
function instanceCause({ first, instances }: Scene): Cause {
  const siblings = instances.slice(1).map(({ id }) => id);
  return { ...soleInstanceCause(first), details: [[first.id]], siblings };
}

/** A fault of the only instance that serves, which the evidence cannot tell from a fault of the service. */
function soleInstanceCause({ id, service, machine }: Instance): Cause {
  return { culprits: [service.name, id], context: [machine] };
}

function resourceCause({ name }: Service, kind: string): Cause {
  return { culprits: [name], details: [[kind]] };
}

async function spoilService({ shop, target, instances }: Scene, defect: Defect): Promise<Cause> {
  await shop.spoil(instances, defect);
  const equals = instances.map(({ id }) => id);
  return { culprits: [target.name], equals, ...(defect.method && { details: [[defect.method]] }) };
}

async function releaseBadVersion(scene: Scene, replacesOld: boolean): Promise<Change> {
  const { shop, target, instances } = scene;
  const release = { version: NEXT_VERSION, defect: { failingShare: 0.4 } };
  const ids: string[] = [];
  for (const old of instances)
    ids.push((await shop.launch(old, release, replacesOld ? old : undefined)).id);
  return {
    description: `${NEXT_VERSION} of ${target.name} fails 40 % of its calls, ${replacesOld ? "after a deploy" : "beside the old version"}`,
    cause: { culprits: [target.name, ...ids], details: [[NEXT_VERSION], ids] },
    effect: failuresOf(target),
  };
}

function disturbPath({ site, shop, target, random }: Scene, percent: number): Change {
  const callers = target.parent?.machines ?? [];
  const pair = pick(
    random,
    callers.flatMap((from) =>
      target.machines.filter((to) => to !== from).map((to) => [from, to] as const),
    ),
  );
  site.dropPackets(...pair, percent);
  const all = shop.graph.services.flatMap((service) => shop.instancesOf(service));
  const isShownBy = ({ machine, instance, transitMs }: CallRecord): boolean => {
    if (!pair.includes(machine) || transitMs <= RETRANSMISSION_MS) return false;
    // A call over a cut path gets its response from another machine, or none.
    const peer = all.find(({ id }) => id === instance)?.machine ?? "";
    return percent === 100 || (peer !== machine && pair.includes(peer));
  };
  return {
    description: `${percent} % of the packets between ${pair.join(" and ")} are lost`,
    cause: { culprits: pair, details: [pair] },
    effect: { isShownBy, records: percent < 100 ? 10 : 5 },
  };
}

async function applyRoute(
  { operator, target }: Scene,
  problem: string,
  spec: object,
): Promise<Change> {
  await operator.apply("Route", target.name, spec);
  return {
    description: `the Route of ${target.name} ${problem}`,
    cause: resourceCause(target, "Route"),
    effect: {
      records: 10,
      isShownBy: ({ service, result }) => service === target.name && result !== "ok",
    },
  };
}

export const FAULTS: Readonly<Record<string, Scenario>> = {
  "undrained-instance-fails": {
    async make({ operator, shop, target, instances, first, random }) {
      const command = pick(random, [["drain"], ["maintenance", "start"]]);
      for (const { id } of instances.slice(1)) await operator.weir(...command, target.name, id);
      await shop.spoil([first], { failingShare: 1 });
      return {
        description: `${first.id} fails every call after \`weir ${command.join(" ")}\` of the other instance`,
        cause: soleInstanceCause(first),
        effect: failuresOf(target),
      };
    },
  },
  "refused-method": {
    needsBusyMesh: true,
    async make({ operator, target }) {
      const { name, protocol } = target;
      const paths = (["Browse", "Lookup"] as const).map((method) =>
        pathOf({ service: name, protocol }, method),
      );
      await operator.apply("Access", name, { allow: [{ callers: ["*"], paths }] });
      return {
        description: `an access rule of ${name} omits the rare method Pay`,
        cause: {
          culprits: [name],
          context: [target.parent?.name ?? ""],
          details: [["Pay"], ["Access"]],
        },
        effect: failuresOf(target, 6),
      };
    },
  },
  "broken-method": {
    needsBusyMesh: true,
    make: async (scene) => ({
      description: `the rare method Pay of ${scene.target.name} fails every call`,
      cause: await spoilService(scene, { method: "Pay", failingShare: 1 }),
      effect: spoiledAttempts(6),
    }),
  },
  "flaky-dependency": {
    make: async (scene) => ({
      description: `${scene.target.name} fails one call in five`,
      cause: await spoilService(scene, { failingShare: 0.2 }),
      effect: spoiledAttempts(10),
    }),
  },
  "retried-failures": {
    needsBusyMesh: true,
    prepare: ({ operator, target: { name, protocol } }) =>
      operator.apply("Route", name, {
        rules: [{ retries: { attempts: 2, on: [protocol === "grpc" ? "INTERNAL" : 500] } }],
      }),
    make: async (scene) => ({
      description: `${scene.target.name} fails one attempt in five, which retries hide`,
      cause: await spoilService(scene, { failingShare: 0.2 }),
      effect: spoiledAttempts(20),
    }),
  },
  "slow-dependency": {
    make: async (scene) => ({
      description: `${scene.target.name} takes ${SLOW_MS / 1_000} s longer`,
      cause: await spoilService(scene, { delayMs: SLOW_MS }),
      effect: {
        records: 10,
        isShownBy: ({ service, tookMs }) => service === scene.target.name && tookMs > SLOW_MS,
      },
    }),
  },
  "failing-instance": {
    needsBusyMesh: true,
    async make(scene) {
      const { shop, first } = scene;
      await shop.spoil([first], { failingShare: 0.5 });
      return {
        description: `${first.id} fails half of its calls`,
        cause: instanceCause(scene),
        effect: spoiledAttempts(5),
      };
    },
  },
  "hung-instance": {
    needsBusyMesh: true,
    apart: { isolation: "process" },
    make(scene) {
      const { target, first } = scene;
      first.process.signal("SIGSTOP");
      return {
        description: `${first.id} is frozen`,
        cause: instanceCause(scene),
        effect: {
          records: 1,
          isShownBy: ({ service, transitMs }) => service === target.name && transitMs > SLOW_MS,
        },
      };
    },
  },
  "crashed-instance": {
    apart: { isolation: "process" },
    make(scene) {
      const { target, first } = scene;
      first.process.signal("SIGKILL");
      return {
        description: `${first.id} is killed, and the other instance takes its calls`,
        cause: instanceCause(scene),
        effect: {
          records: 10,
          isShownBy: ({ service, instance }) => service === target.name && instance !== first.id,
        },
      };
    },
  },
  "killed-application": {
    targetInstances: 1,
    apart: { isolation: "command" },
    make({ target, first }) {
      first.process.signal("SIGKILL");
      return {
        description: `${first.id}, the only instance, is killed under \`weir agent -- COMMAND\``,
        cause: soleInstanceCause(first),
        effect: failuresOf(target),
      };
    },
  },
  "dead-database": {
    apart: { isolation: "process", service: DATABASE },
    make({ shop, random }) {
      const database = pick(
        random,
        shop.graph.services.slice(-1).flatMap((one) => shop.instancesOf(one)),
      );
      database.process.signal("SIGKILL");
      return {
        description: `${DATABASE} is killed`,
        cause: soleInstanceCause(database),
        effect: failuresOf(database.service),
      };
    },
  },
  "bad-version": { make: (scene) => releaseBadVersion(scene, true) },
  "bad-canary": { needsBusyMesh: true, make: (scene) => releaseBadVersion(scene, false) },
  "wrong-route": {
    make(scene) {
      const { shop, target, random } = scene;
      const others = shop.graph.services.filter(
        (one) => one !== target && one.protocol === target.protocol,
      );
      if (others.length === 0 || random() < 0.5)
        return applyRoute(scene, "selects a version that does not exist", {
          backends: [{ subset: { version: NEXT_VERSION } }],
        });
      const service = pick(random, others).name;
      return applyRoute(scene, `leads to ${service}`, { rules: [{ backends: [{ service }] }] });
    },
  },
  "short-timeout": {
    make: (scene) => applyRoute(scene, "has a timeout of 10 ms", { rules: [{ timeout: "10ms" }] }),
  },
  "tight-limit": {
    needsBusyMesh: true,
    async make({ operator, target }) {
      await operator.apply("Limits", target.name, {
        rates: [{ name: "all", perSecond: 1, burst: 1 }],
      });
      return {
        description: `a rate limit of ${target.name} is below its normal load`,
        cause: resourceCause(target, "Limit"),
        effect: failuresOf(target),
      };
    },
  },
  "packet-loss": {
    needsBusyMesh: true,
    forbidsMaintenance: true,
    make: (scene) => disturbPath(scene, 25),
  },
  "cut-path": {
    needsBusyMesh: true,
    forbidsMaintenance: true,
    make: (scene) => disturbPath(scene, 100),
  },
  "dead-machine": {
    needsBusyMesh: true,
    forbidsMaintenance: true,
    async make({ shop, random }) {
      const machine = pick(random, shop.graph.machines);
      await shop.powerOff(machine);
      return {
        description: `${machine} loses power`,
        deadMachine: machine,
        cause: { culprits: [machine] },
        effect: { records: 3, isShownBy: ({ transitMs }) => transitMs > RETRANSMISSION_MS },
      };
    },
  },
};
