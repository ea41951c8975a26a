/**
 * `npm run compose:test` builds the images, starts docker-compose.yml under its own name and ports, and tests it
 * from outside: requests through both agents to all services, privileges of the processes, drains at every
 * replica, policies, every kind of fault under load, and a clean end. Uses the running engine, Docker or Podman,
 * also on another machine. `--keep` leaves the containers running; `--json` ends with one line of figures;
 * `--only drains,policies,faults,secure,regions` runs only those parts.
 */
import { availableParallelism } from "node:os";
import { testFaultRecovery, testPolicyChanges, waitForConvergence } from "./faults.mjs";
import {
  AGENT_CONTAINERS,
  ComposeProject,
  composeEngine,
  NATS_CONTAINERS,
  NoContainerEngineError,
  REPLICA_CONTAINERS,
} from "./project.mjs";

const only = process.argv[process.argv.indexOf("--only") + 1] ?? "";
const isWanted = (part) => !process.argv.includes("--only") || only.split(",").includes(part);

const counts = { passed: 0, failed: 0 };

/** Reports a check and continues, so that one failure does not hide others. */
function report(isGood, what, found) {
  counts[isGood ? "passed" : "failed"]++;
  process.stdout.write(`${isGood ? "ok   " : "FAIL "} ${what} (${found})\n`);
}

async function allServicesAnswer(project) {
  for (const agent of AGENT_CONTAINERS) {
    for (const [service, wanted] of [
      ["hello", /^hello from hello-[12]\n/],
      ["files", /agent-1\.yaml/],
      ["echo", /"copy":"echo-[12]"/],
    ]) {
      const { status, body } = await project.request(agent, service);
      report(status === 200 && wanted.test(body), `${service} answers through ${agent}`, status);
    }
  }
}

async function publishedOnLoopbackOnly(project) {
  const servers = REPLICA_CONTAINERS.flatMap((name) => [
    [name, 7400],
    [name, 7401],
  ]);
  const agents = AGENT_CONTAINERS.flatMap((name) => [
    [name, 15001],
    [name, 15000],
  ]);
  const open = [];
  for (const [service, port] of [...servers, ...agents]) {
    const address = (await project.compose("port", service, String(port))).trim();
    if (!address.startsWith("127.0.0.1:")) open.push(`${service} ${address}`);
  }
  report(
    open.length === 0,
    "ports are published on this machine only",
    open.join(", ") || "loopback",
  );
}

async function processesHaveNoRights(project) {
  for (const service of ["server-1", "agent-1"]) {
    const { uid, gid, capabilities, rootWrite, stateWrite } = await project.rightsOf(service);
    report(uid > 0 && gid > 0, `${service} is not root`, `user ${uid}, group ${gid}`);
    report(/^0+$/.test(capabilities), `${service} has no capabilities`, capabilities);
    report(rootWrite === "EROFS", `${service} cannot write its own program`, rootWrite);
    report(stateWrite === "ok", `${service} can write its state`, stateWrite);
  }
  const found = await project.compose("exec", "-T", NATS_CONTAINERS[0], "cat", "/proc/1/status");
  const uid = /^Uid:\s+(\d+)/m.exec(found)?.[1];
  const capabilities = /^CapEff:\s+(\w+)/m.exec(found)?.[1];
  report(
    uid === "1000" && /^0+$/.test(capabilities),
    "NATS servers are not root and have no capabilities",
    `user ${uid}`,
  );
}

async function drainsAtEveryReplica(project) {
  const [agent] = AGENT_CONTAINERS;
  for (const replica of REPLICA_CONTAINERS) {
    const load = await project.load(agent);
    const answer = await project
      .weir(replica, ["drain", "hello", "hello-1"])
      .catch(({ message }) => message);
    const line = answer.trim().split("\n").at(-1);
    report(/\bSAFE\b/.test(answer), `a drain asked at ${replica} ends SAFE`, line);
    if (replica === REPLICA_CONTAINERS[0]) {
      await project.compose("stop", "hello-1");
      await project.compose("start", "hello-1");
    }
    const next =
      REPLICA_CONTAINERS[(REPLICA_CONTAINERS.indexOf(replica) + 1) % REPLICA_CONTAINERS.length];
    await project.weir(next, ["undrain", "hello", "hello-1"]);
    const after = await waitForConvergence(project);
    const { requests, failed, firstFailure } = await load.stop();
    report(failed === 0, "and costs no GET", `${requests} GETs, ${failed} failed ${firstFailure}`);
    report(after === "", `and is undone at ${next}, for all`, after || "all agree");
  }
}

/** Runs `weir check` at every replica after all faults. It must find no error. */
async function checkFindsNothing(project) {
  for (const replica of REPLICA_CONTAINERS) {
    const answer = await project
      .weir(replica, ["check", "--wait", "60s"])
      .then((text) => ({ isWell: true, text }))
      .catch(({ message }) => ({ isWell: false, text: message }));
    const errors = answer.text.split("\n").filter((line) => line.startsWith("ERROR"));
    report(answer.isWell, `weir check at ${replica} finds no error`, errors.join("; ") || "none");
  }
}

async function programsEndCleanly(project) {
  await project.compose("stop", ...AGENT_CONTAINERS, ...REPLICA_CONTAINERS);
  for (const service of [...AGENT_CONTAINERS, ...REPLICA_CONTAINERS]) {
    const code = await project.exitCodeOf(service);
    report(code === 0, `${service} ends by itself on SIGTERM`, `exit code ${code}`);
  }
}

async function secureProfile(project) {
  await project.up("secure-web");
  const weir = (...args) => project.weir("secure-1", args);
  await weir("endpoints", "echo", "--wait", "2");
  const callerIsNamed = async (when) => {
    const { status, body } = await project.request("secure-web", "echo");
    const isNamed = body.includes('"x-weir-caller":"spiffe://weir/ns/default/svc/web"');
    report(status === 200 && isNamed, `secure: echo knows its caller ${when}`, status);
  };
  await callerIsNamed("at first");
  const { replicas } = JSON.parse(await weir("ca", "status", "-o", "json"));
  report(replicas.length === 3, "secure: three replicas hold the CA", replicas.length);
  const asked = ["services", "--server", "secure-2:7400", "--identity", "none"];
  const refusal = await weir(...asked).catch(({ message }) => message);
  report(
    /no caller without an identity/.test(refusal),
    "secure: a stranger is refused",
    "by secure-2",
  );
  await weir("ca", "rotate");
  await project.kill("secure-1");
  await project.compose("restart", "secure-web");
  await project.up("secure-web");
  await callerIsNamed("after a new root, a killed replica and a restart");
}

/** Follows the first section of docs/tasks/regions.md. */
async function regionsProfile(project) {
  await project.up("eu-web");
  const shared = ["--export", "echo", "--failover", "echo"];
  const token = (await project.weir("us", ["region", "invite", "eu", ...shared])).trim();
  await project.weir("eu", ["region", "join", "us", token, ...shared]);
  for (const service of ["echo", "echo--us"])
    await project.weir("eu", ["endpoints", service, "--wait", "1"]);
  const answers = async (copy, when) => {
    const { status, body } = await project.request("eu-web", "echo");
    report(body.includes(`"copy":"${copy}"`), `regions: ${copy} answers ${when}`, status);
  };
  await answers("eu-echo", "at first");
  await project.kill("eu-echo");
  await answers("us-echo", "after eu-echo was killed");
  const [{ state }] = JSON.parse(await project.weir("eu", ["regions", "--json"])).regions;
  report(state === "connected", "regions: us is connected", state);
}

async function main() {
  const project = new ComposeProject(composeEngine());
  process.stdout.write(`${project.engineName}; building the images and starting them\n`);
  let figures = {};
  try {
    await project.up();
    report(true, "the images build, and every container is healthy", project.name);
    await publishedOnLoopbackOnly(project);
    const disagreement = await waitForConvergence(project);
    report(disagreement === "", "all replicas and agents agree", disagreement || "six instances");
    await allServicesAnswer(project);
    await processesHaveNoRights(project);
    if (isWanted("drains")) await drainsAtEveryReplica(project);
    if (isWanted("policies")) await testPolicyChanges(project, report);
    if (isWanted("faults")) figures = await testFaultRecovery(project, report);
    await checkFindsNothing(project);
    await programsEndCleanly(project);
    if (isWanted("secure")) await secureProfile(project);
    if (isWanted("regions")) await regionsProfile(project);
  } catch (error) {
    report(false, "the test ran to its end", error.message);
  }
  if (counts.failed > 0) {
    process.exitCode = 1;
    process.stderr.write(`${await project.lastLogs()}\n`);
  }
  if (!process.argv.includes("--keep")) await project.down();
  process.stdout.write(`compose: ${counts.passed} passed, ${counts.failed} failed\n`);
  if (process.argv.includes("--json")) {
    const cores = availableParallelism();
    const all = { checks: counts.passed + counts.failed, checks_failed: counts.failed, ...figures };
    process.stdout.write(
      `${JSON.stringify({ name: "compose", cores, figures: all, peers: {} })}\n`,
    );
  }
}

try {
  await main();
} catch (error) {
  // A missing engine needs no stack trace.
  process.stderr.write(
    `compose:test: ${error instanceof NoContainerEngineError ? error.message : error.stack}\n`,
  );
  process.exitCode = 1;
}
