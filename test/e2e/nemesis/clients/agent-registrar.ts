import { join } from "node:path";
import { ANY_REPLICA } from "../history.ts";
import { httpCall } from "../http-call.ts";
import { SupervisedTestProgram } from "../supervised.ts";
import type { Registrar, RegistrarOptions } from "./registrar.ts";

/** The readiness polling interval, typical of a deploy tool. */
const READY_POLL_MS = 250;

/** Starts a sidecar agent that registers the program, and accepts its requests at `record.port`. */
export async function startAgentRegistrar(
  { mesh, record, zone }: RegistrarOptions,
  programPort: number,
): Promise<Registrar> {
  const { recorder, stage, network } = mesh;
  const name = `${record.id}.${record.port}`;
  const admin = `${network.ip}:${mesh.newPort()}`;
  const instance = {
    service: record.service,
    id: record.id,
    port: programPort,
    inbound: `${network.ip}:${record.port}`,
    probe: { http: "/health", interval: "1s", timeout: "5s", rise: 1 },
  };
  const config = await mesh.file(name, {
    id: name,
    controlPlane: mesh.addresses(zone),
    join: mesh.tokens.services,
    listen: `${network.ip}:${mesh.newPort()}`,
    admin,
    insecure: true,
    stateDir: join(stage.directory, name),
    drainDeadline: "5s",
    instances: [instance],
    // No machine can join while NATS lacks a majority, so deploys reuse an identity that joined earlier.
    identity: join(stage.directory, "hosts-identity"),
  });
  const process = new SupervisedTestProgram(recorder, `http://${admin}/healthz`, () =>
    stage.weir(name, ["agent", "--config", config]),
  );
  await process.start();
  recorder.repeat(READY_POLL_MS, async () => {
    if (record.stoppedMs !== undefined) return false;
    if ((await httpCall(`http://${admin}/serving`)).status !== 200) return true;
    record.readyMs = recorder.nowMs();
    return false;
  });
  return {
    isInDoubt: false,
    crash: () => process.end("SIGKILL"),
    leave: async () => {
      const span = await recorder.timed(() => process.end("SIGTERM").then(() => ({})));
      record.deregistered = { ...span, replica: ANY_REPLICA };
    },
  };
}
