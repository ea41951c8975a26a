/**
 * Builds the images, starts docker-compose.yml under its own name and ports, and tests it from outside: requests through
 * both agents to all services, privileges of the processes, drains at every replica, policies, every kind of fault under
 * load, and a clean end. Uses the running engine, Docker or Podman, also on another machine.
 * `--keep` leaves the containers running; `--only drains,policies,faults,secure,regions` runs only those parts.
 */
import { errorMessage } from "../../../src/shared/core/mesh-error.ts";
import { createCheckRecorder } from "../harness/checks.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { checkAgreement, checkFaults, checkPolicies, type Site } from "./faults.ts";
import { write } from "./probes.ts";
import { AGENTS, ComposeProject, describeLoad, PROFILES, REPLICAS } from "./project.ts";

const BODIES = {
  hello: /^hello from hello-[12]\n/,
  files: /agent-1\.yaml/,
  echo: /"copy":"echo-[12]"/,
};

export function runComposeTest(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  const isWanted = (part: string): boolean => scale.only?.split(",").includes(part) ?? true;
  return Stage.run(say, async (stage) => {
    const project = await ComposeProject.open(stage);
    const site = { project, ...createCheckRecorder(stage) };
    const everywhere = (...args: string[]) =>
      project.compose(...PROFILES, ...args).catch(errorMessage);
    let figures = {};
    try {
      stage.note("building the images and starting them");
      await project.up();
      site.report("the images build, and every container is healthy", true, "up");
      await checkPublishedPorts(site);
      await checkAgreement(site, "all replicas and agents agree");
      await checkServices(site);
      await checkPrivileges(site);
      if (isWanted("drains")) await checkDrains(site);
      if (isWanted("policies")) await checkPolicies(site);
      if (isWanted("faults")) figures = await checkFaults(site);
      await checkDiagnosis(site);
      await checkCleanEnd(site);
      if (isWanted("secure")) await checkSecureProfile(site);
      if (isWanted("regions")) await checkRegionsProfile(site);
    } catch (error) {
      site.report("the test ran to its end", false, errorMessage(error));
    }
    const { checks, wrong } = site.result;
    if (wrong.length > 0) say(await everywhere("logs", "--no-color", "--tail", "15"));
    if (!scale.keepsContainers) await everywhere("down", "--volumes", "--timeout", "10");
    return buildRunOutcome("compose", { checks, checks_failed: wrong.length, ...figures }, wrong);
  });
}

async function checkServices({ project, report }: Site): Promise<void> {
  for (const agent of AGENTS) {
    for (const [service, wanted] of Object.entries(BODIES)) {
      const { status, body } = await project.request(agent, service);
      report(`${service} answers through ${agent}`, status === 200 && wanted.test(body), status);
    }
  }
}

async function checkPublishedPorts({ project, check }: Site): Promise<void> {
  const open: string[] = [];
  for (const service of [...REPLICAS, ...AGENTS]) {
    for (const port of AGENTS.includes(service) ? ["15001", "15000"] : ["7400", "7401"]) {
      const address = (await project.compose("port", service, port)).trim();
      if (!address.startsWith("127.0.0.1:")) open.push(`${service} ${address}`);
    }
  }
  check("no port is published beyond this machine", open, []);
}

async function checkPrivileges({ project, report, check }: Site): Promise<void> {
  const rightsOf = async (service: string) => {
    const status = await project.compose("exec", "-T", service, "cat", "/proc/1/status");
    const field = (name: string) => new RegExp(`^${name}:\\s+(\\w+)`, "m").exec(status)?.[1];
    const capabilities = Number(`0x${field("CapEff")}`);
    return { uid: Number(field("Uid")), gid: Number(field("Gid")), capabilities };
  };
  for (const service of ["server-1", "agent-1"]) {
    const { uid, gid, capabilities } = await rightsOf(service);
    report(`${service} is not root`, uid > 0 && gid > 0, `user ${uid}, group ${gid}`);
    check(`${service} has no capabilities`, capabilities, 0);
    const writing = (folder: string) => project.probe(service, write, `${folder}/written`);
    check(`${service} cannot write its own program`, await writing("/opt/weir/dist"), "EROFS");
    check(`${service} can write its state`, await writing("/var/lib/weir"), "ok");
  }
  const { uid, capabilities } = await rightsOf("nats-1");
  check("NATS servers are not root and have no capabilities", [uid, capabilities], [1000, 0]);
}

async function checkDrains(site: Site): Promise<void> {
  const { project, report } = site;
  for (const [index, replica] of REPLICAS.entries()) {
    const stopLoad = await project.load(["agent-1"]);
    const answer = await project.weir(replica, "drain hello hello-1").catch(errorMessage);
    const lastLine = answer.trim().split("\n").at(-1);
    report(`a drain asked at ${replica} ends SAFE`, /\bSAFE\b/.test(answer), lastLine);
    if (index === 0) {
      await project.compose("stop", "hello-1");
      await project.compose("start", "hello-1");
    }
    const next = REPLICAS[index + 1] ?? REPLICAS[0];
    await project.weir(next, "undrain hello hello-1");
    await checkAgreement(site, `and is undone at ${next}, for all`);
    const load = await stopLoad();
    report("and costs no GET", load.failures.length === 0, describeLoad(load));
  }
}

async function checkDiagnosis({ project, check }: Site): Promise<void> {
  for (const replica of REPLICAS) {
    const found = await project.weir(replica, "check --wait 60s").then(() => "none", errorMessage);
    check(`weir check at ${replica} finds no error`, found, "none");
  }
}

async function checkCleanEnd({ project, check }: Site): Promise<void> {
  await project.compose("stop", ...AGENTS, ...REPLICAS);
  for (const service of [...AGENTS, ...REPLICAS]) {
    const text = await project.compose("ps", "--all", "--format", "json", service);
    // Compose prints an array or a single object, depending on its version.
    const [{ ExitCode }] = [JSON.parse(text)].flat();
    check(`${service} ends by itself on SIGTERM`, ExitCode, 0);
  }
}

async function checkSecureProfile({ project, report, check }: Site): Promise<void> {
  await project.up("secure-web");
  const weir = (words: string) => project.weir("secure-1", words);
  await weir("endpoints echo --wait 2");
  const checkCaller = async (when: string) => {
    const { status, body } = await project.request("secure-web", "echo");
    const isNamed = body.includes('"x-weir-caller":"spiffe://weir/ns/default/svc/web"');
    report(`secure: echo knows its caller ${when}`, status === 200 && isNamed, status);
  };
  await checkCaller("at first");
  const { replicas } = JSON.parse(await weir("ca status -o json"));
  check("secure: three replicas hold the CA", replicas.length, 3);
  const answer = await weir("services --server secure-2:7400 --identity none").catch(errorMessage);
  report("secure: a stranger is refused", /no caller without an identity/.test(answer), "secure-2");
  await weir("ca rotate");
  await project.kill("secure-1");
  await project.compose("restart", "secure-web");
  await project.up("secure-web");
  await checkCaller("after a new root, a killed replica and a restart");
}

/** Follows the first section of docs/tasks/regions.md. */
async function checkRegionsProfile({ project, report, check }: Site): Promise<void> {
  await project.up("eu-web");
  const shared = "--export echo --failover echo";
  const token = (await project.weir("us", `region invite eu ${shared}`)).trim();
  await project.weir("eu", `region join us ${token} ${shared}`);
  for (const service of ["echo", "echo--us"])
    await project.weir("eu", `endpoints ${service} --wait 1`);
  const checkAnswer = async (copy: string, when: string) => {
    const { status, body } = await project.request("eu-web", "echo");
    report(`regions: ${copy} answers ${when}`, body.includes(`"copy":"${copy}"`), status);
  };
  await checkAnswer("eu-echo", "at first");
  await project.kill("eu-echo");
  await checkAnswer("us-echo", "after eu-echo was killed");
  const [{ state }] = JSON.parse(await project.weir("eu", "regions --json")).regions;
  check("regions: us is connected", state, "connected");
}
