/** Agents that start from saved state, or without a control plane. */
import { resource } from "./deployment.ts";
import {
  API,
  type Callers,
  checkEach,
  eventually,
  expectCalls,
  external,
  FROM_API,
  type Trial,
} from "./scenario.ts";

/** Runs an agent until it has called a service, so that its state directory knows that service. */
async function callOnce({ mesh }: Trial, id: string, service: string): Promise<void> {
  const agent = await mesh.startAgent(id);
  await expectCalls(agent, service, FROM_API).finally(agent.stop);
}

export function checkDeletion(trial: Trial): Promise<void> {
  const { site, mesh, scenario } = trial;
  return scenario("an agent forgets a service that was deleted while it was away", async () => {
    await mesh.apply(external("retired", API));
    await callOnce(trial, "away", "retired");
    await site.run("weir delete externalservice retired");
    const agent = await mesh.startAgent("away");
    await eventually(() => expectCalls(agent, "retired", /^503 /)).finally(agent.stop);
  });
}

export async function checkOutage(trial: Trial, callers: Callers): Promise<void> {
  const { mesh, scenario } = trial;
  const allow = [{ callers: ["web"], anonymous: true, paths: ["/v1/*"] }];
  await mesh.apply(external("saved", API), resource("Access", "saved", { allow }));
  await callOnce(trial, "restarted", "saved");
  await mesh.killServer();
  await scenario("calls continue without the control plane", () =>
    checkEach(callers, (caller) => expectCalls(caller, "payments", FROM_API)),
  );
  await scenario("an agent that restarts in the outage keeps endpoints and rules", async () => {
    const agent = await mesh.startAgent("restarted");
    await expectCalls(agent, "saved", FROM_API)
      .then(() => expectCalls(agent, "saved", /^403 /, "/forbidden"))
      .finally(agent.stop);
  });
  await mesh.startServer();
  await scenario("the restarted control plane still has the resource", () =>
    callOnce(trial, "latecomer", "payments"),
  );
}
