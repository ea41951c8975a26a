import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { Agent, request } from "undici";
import { Mesh } from "../../../src/apps/library/main.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { anInstance } from "../../support/registry/builders.ts";
import { startAgent } from "../harness/agents.ts";
import { applyPolicy } from "../harness/apply-policy.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { runSmallFleetEnvoy } from "../harness/small-fleet-envoy.ts";
import { Stage } from "../harness/stage.ts";
import { BALANCING_CASES, type SendPlannedRequest } from "./small-fleet-situations.ts";

const INSTANCE = fileURLToPath(new URL("small-fleet-instance.ts", import.meta.url));

const NAMES = ["a", "b", "c"];

export async function runSmallFleetTest(
  _scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const { result, shortfalls } = await runBalancingCases(say);
  const { requests, failed } = await runSmallFleetEnvoy(say);
  const ofEnvoy = failed === 0 ? [] : [`crashed instance, Envoy: ${failed} of ${requests} failed`];
  const all = [...shortfalls, ...ofEnvoy];
  const counts = { situations: Object.keys(result.figures).length + 1, wrong: all.length };
  return buildRunOutcome(
    "small-fleet",
    { ...counts, ...result.figures, envoy_failed: failed },
    all,
  );
}

/** Runs each situation through an agent and through the library, with default settings and no load reports. */
export function runBalancingCases(say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: "1s" });
    await registerAll(stage, plane);
    await waitUntilSettled(plane);
    const subscribe = BALANCING_CASES.map(({ name }) => name);
    const agent = await startAgent(stage, {
      id: "agent",
      controlPlane: plane.address,
      config: { subscribe },
    });
    const mesh = await Mesh.connect({ controlPlane: [plane.address], subscribe });
    const toAgent = new Agent();
    stage.onClose(() => Promise.all([mesh.close(0), toAgent.destroy()]));
    const ways = [
      { way: "agent", dispatcher: toAgent, originOf: () => agent.origin },
      { way: "library", dispatcher: mesh.dispatcher, originOf: (host: string) => `http://${host}` },
    ];
    const figures: Record<string, number> = {};
    const shortfalls: string[] = [];
    const trials = BALANCING_CASES.flatMap((situation) =>
      ways.map((way) => ({ ...situation, ...way })),
    );
    await Promise.all(
      trials.map(
        async ({ name, run, percentOf, right: [least, most], way, dispatcher, originOf }) => {
          const host = `${name}.weir`;
          const percent = await run(sender(originOf(host), host, dispatcher));
          const line = `${name}, ${way}: ${percent.toFixed(1)} % of ${percentOf}`;
          stage.note(line);
          figures[`${name.replaceAll("-", "_")}_${way}_percent`] = Number(percent.toFixed(1));
          if (!(percent >= least && percent <= most))
            shortfalls.push(`${line}, not ${least} to ${most}`);
        },
      ),
    );
    return buildRunOutcome("small-fleet", figures, shortfalls);
  });
}

/** Starts three servers, and registers them as the instances of every situation's service. */
async function registerAll(stage: Stage, plane: ControlPlane): Promise<void> {
  const [ports] = await once(stage.script("instances", INSTANCE, NAMES).child, "message");
  const api = connectApi(plane.address);
  stage.onClose(() => void api.close());
  for (const { name: service, weights, hasSessions } of BALANCING_CASES) {
    for (const [i, weight] of weights.entries()) {
      const instance = anInstance({
        id: NAMES[i] ?? "",
        service,
        weight,
        ports: [{ name: "http", port: ports[i] ?? 0, protocol: "http1" }],
        leaseMs: 300_000,
        registrationId: `${service}-${i}` as RegistrationId,
      });
      await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
    }
    const balancing = { policy: "adaptive", session: "cookie:home" };
    if (hasSessions) await applyPolicy(stage, plane, service, balancing);
  }
}

function sender(origin: string, host: string, dispatcher: Mesh["dispatcher"]): SendPlannedRequest {
  return async (plan, cookie = "") => {
    const sent = { host, cookie, "x-plan": JSON.stringify(plan) };
    const { statusCode, headers, body } = await request(origin, { dispatcher, headers: sent });
    await body.dump();
    const cookies = [headers["set-cookie"] ?? []].flat().map((line) => line.split(";")[0]);
    const instance = String(headers["x-instance"] ?? "");
    return { status: statusCode, instance, cookies: cookies.join("; ") };
  };
}
