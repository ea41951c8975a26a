/** Programs that run inside the containers of docker-compose.yml, each with `node -e`. */

/**
 * Sends GETs for all services in turn through this container's agent, until standard input ends. Its four workers
 * pause between requests, so that the load itself causes no failures.
 */
export const LOAD_SCRIPT = `
  const { Agent, get } = require("node:http");
  const services = process.argv.slice(1);
  const agent = new Agent({ keepAlive: true, maxSockets: 4 });
  const seen = { requests: 0, failed: 0, firstFailure: "", slowestMs: 0 };
  const one = (service) => new Promise((resolve) => {
    const startedAtMs = performance.now();
    const end = (why) => {
      if (why !== "") { seen.failed++; seen.firstFailure ||= service + ": " + why; }
      seen.slowestMs = Math.max(seen.slowestMs, Math.round(performance.now() - startedAtMs));
      resolve();
    };
    seen.requests++;
    const options = { host: "127.0.0.1", port: 15001, agent, headers: { host: service + ".weir" } };
    const call = get(options, (answer) => {
      let body = "";
      answer.on("data", (part) => { body += part; });
      answer.on("end", () => end(answer.statusCode === 200 ? "" : answer.statusCode + " " + body.trim()));
      answer.on("error", (error) => end(error.message));
    });
    call.on("error", (error) => end(error.message));
  });
  let isOver = false;
  process.stdin.on("data", () => undefined).on("end", () => { isOver = true; });
  const worker = async (at) => {
    for (let n = at; !isOver; n++) {
      await one(services[n % services.length]);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  };
  one(services[0]).then(() => console.log("running"));
  Promise.all([worker(0), worker(1), worker(2), worker(3)]).then(() => {
    console.log(JSON.stringify(seen));
    process.exit();
  });`;

/** Sends one GET through this container's agent. */
export const REQUEST_SCRIPT = `
  const { get } = require("node:http");
  const headers = { host: process.argv[1] + ".weir" };
  get({ host: "127.0.0.1", port: 15001, headers }, async (answer) => {
    let body = "";
    for await (const part of answer) body += part;
    console.log(JSON.stringify({ status: answer.statusCode, body }));
  }).on("error", (error) => console.log(JSON.stringify({ status: 0, body: error.message })));`;

/** Prints the health problems of the given NATS servers. Consumers are left out, because replicas replace a broken consumer. */
export const NATS_PROBLEMS_SCRIPT = `
  const of = async (server) => {
    const signal = AbortSignal.timeout(10000);
    const response = await fetch("http://" + server + ":8222/healthz?details=true", { signal });
    const { errors = [] } = await response.json();
    return errors.filter(({ type }) => type !== "CONSUMER").map(({ error }) => server + ": " + error);
  };
  Promise.all(process.argv.slice(1).map(of)).then((lists) => console.log(lists.flat().join("; ")));`;

/** Prints the privileges of process 1 in this container. */
export const PRIVILEGES_SCRIPT = `
  const { readFileSync, writeFileSync } = require("node:fs");
  const write = (path) => { try { writeFileSync(path, "x"); return "ok"; } catch (error) { return error.code; } };
  console.log(JSON.stringify({
    uid: process.getuid(), gid: process.getgid(),
    capabilities: /^CapEff:\\s*(\\w+)/m.exec(readFileSync("/proc/1/status", "utf8"))[1],
    rootWrite: write("/opt/weir/dist/written"), stateWrite: write("/var/lib/weir/written"),
  }));`;

/** Prints the instance records of this container's replica, which must be the same at all replicas. */
export const LIST_INSTANCES_SCRIPT = `
  const services = process.argv.slice(1);
  const of = async (service) => {
    const answer = await fetch("http://127.0.0.1:7401/instances?service=" + service);
    if (answer.status === 404) return [];
    return (await answer.json()).map((one) =>
      [service, one.id, one.registrationId, one.state, one.draining ? "draining" : "serving"].join(" "));
  };
  Promise.all(services.map(of)).then((lists) => console.log(JSON.stringify(lists.flat().sort())));`;

/** Prints the endpoints that this container's agent balances over, and the policy of each service. */
export const ENDPOINTS_SCRIPT = `
  fetch("http://127.0.0.1:15000/endpoints").then((answer) => answer.json()).then(({ services }) => {
    const picked = services.flatMap(({ service, endpoints }) => endpoints
      .filter((one) => one.isPicked)
      .map((one) => [service.replace("default/", ""), one.id, one.registrationId].join(" ")));
    const policies = Object.fromEntries(services.map(({ service, policy }) => [service, policy]));
    console.log(JSON.stringify({ picked: picked.sort(), policies }));
  });`;
