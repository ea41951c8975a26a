/**
 * `node test/support/docker/record.ts` rewrites recording.json from the engine that DOCKER_HOST names. It takes one
 * container through its life, and saves the events and the inspection of each step.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { NETWORK_NAME, parseBridgeSubnet } from "../../../src/apps/agent/docker/core/subnet.ts";
import { DockerEngine } from "../../../src/apps/agent/docker/io/engine.ts";
import { type HttpResponse, sendHttpRequest } from "../../../src/shared/http/http-request.ts";
import { waitUntil } from "../harness/wait-until.ts";

const NAME = "weir-recorded";
const IMAGE = process.env["NODE_IMAGE"] ?? "node:26-alpine";

/** The fields that describe the recording machine. */
const OMITTED = /^(.+Paths?|GraphDriver|SandboxKey|Env)$/;

const [, socketPath = ""] = /^unix:\/\/(.+)$/.exec(process.env["DOCKER_HOST"] ?? "") ?? [];
const subnet = parseBridgeSubnet("10.87.0.0/16");
if (socketPath === "" || subnet === undefined)
  throw new Error("set DOCKER_HOST to a unix:// socket");

const docker = (line: string): Buffer => execFileSync("sh", ["-c", `docker ${line}`]);
const get = (path: string): Promise<HttpResponse> =>
  sendHttpRequest(`http://docker${path}`, { socketPath, timeoutMs: 60_000, maxBodyBytes: 2 ** 24 });
const read = async (path: string) => JSON.parse((await get(path)).body.toString());
const inspect = () => read(`/containers/${NAME}/json`);
const steps: Record<string, unknown> = {};

async function step(name: string, command: string, health?: string): Promise<void> {
  const since = (Date.now() / 1_000).toFixed(3);
  docker(command);
  if (health !== undefined)
    await waitUntil(health, async () => (await inspect()).State.Health.Status === health);
  const inspection = await inspect();
  const { body } = await get(`/events?since=${since}&until=${(Date.now() / 1_000).toFixed(3)}`);
  const events = body
    .toString()
    .split("\n")
    .filter((line) => line !== "" && !line.includes('"exec_'))
    .map((line) => JSON.parse(line));
  steps[name] = { events, inspection };
}

const engine = new DockerEngine(socketPath);
await engine.negotiate();
await engine.ensureNetwork(subnet);
try {
  const health =
    "--health-cmd 'test -e /tmp/up' --health-interval 1s --health-retries 1 --health-start-period 60s";
  await step(
    "create",
    `create --name ${NAME} --init --network ${NETWORK_NAME} --dns ${subnet.gateway} --cap-drop NET_RAW --stop-signal SIGCONT --stop-timeout 60 ${health} ${IMAGE} sleep 600`,
  );
  await step("start", `start ${NAME}`);
  await step("healthy", `exec ${NAME} touch /tmp/up`, "healthy");
  const [summary] = await read(`/containers/json?filters=${JSON.stringify({ name: [NAME] })}`);
  await step("announceStop", `kill --signal CONT ${NAME}`);
  await step("unhealthy", `exec ${NAME} rm /tmp/up`, "unhealthy");
  await step("pause", `pause ${NAME}`);
  docker(`unpause ${NAME}`);
  await step("exit", `stop --signal TERM ${NAME}`);
  await step("remove", `rm ${NAME}`);
  const { headers } = await get("/_ping");
  const recording = {
    ping: { server: headers["server"], "api-version": headers["api-version"] },
    network: await read(`/networks/${NETWORK_NAME}`),
    image: await read(`/images/${summary.ImageID}/json`),
    summary,
    steps,
  };
  writeFileSync(
    new URL("recording.json", import.meta.url),
    `${JSON.stringify(recording, (key, value) => (OMITTED.test(key) ? undefined : value), 2)}\n`,
  );
} finally {
  docker(`rm -f ${NAME}`);
  docker(`network rm ${NETWORK_NAME}`);
}
