/** Programs that run inside the containers of docker-compose.yml, each with `node -e`. */
import { readFileSync } from "node:fs";

/**
 * Sends GETs for all services in turn through this container's agent, until standard input ends. Its four workers
 * pause between requests, so that the load itself causes no failures.
 */
export const LOAD_SCRIPT = `
  ${readFileSync(new URL("../support/load/load-loop.ts", import.meta.url), "utf8")}
  import { Agent, get } from "node:http";
  import { text } from "node:stream/consumers";
  const services = process.argv.slice(1);
  const agent = new Agent({ keepAlive: true, maxSockets: 4 });
  let slowestMs = 0;
  const ask = (service) => new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port: 15001, agent, headers: { host: service + ".weir" } };
    get(options, (answer) => text(answer).then(
      (body) => answer.statusCode === 200 ? resolve() : reject(answer.statusCode + " " + body.trim()),
      reject,
    )).on("error", reject);
  }).catch((why) => Promise.reject(service + ": " + why));
  const load = new LoadLoop({ pauseMs: 20, lanes: 4 }, (turn, startedAtMs) =>
    ask(services[turn % services.length]).finally(() => {
      slowestMs = Math.max(slowestMs, Math.round(performance.now() - startedAtMs));
      if (turn === 0) console.log("running");
    }));
  await text(process.stdin);
  await load.stop();
  const { sentCount: requests, failures } = load;
  console.log(JSON.stringify({ requests, failed: failures.length, firstFailure: failures[0] ?? "", slowestMs }));
  process.exit();`;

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
