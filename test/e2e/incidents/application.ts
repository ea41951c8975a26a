/**
 * `application.ts MACHINE IP PORT`: a process that hosts instances and sends load. On IP:PORT, `PUT /` takes an `Order`, `GET /`
 * returns a `Report`, and `GET /agent/PORT/PATH` returns the status of a page of a local agent.
 */
import { createServer, get, type IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import { LoadLoop } from "../../support/load/load-loop.ts";
import { send } from "./application-client.ts";
import type { CallRecord, Order, Report } from "./application-protocol.ts";
import { ApplicationInstance, type InstanceHost } from "./application-server.ts";

const [machine = "", ip = "", port = ""] = process.argv.slice(2);
const records: CallRecord[] = [];
const instances = new Map<string, ApplicationInstance>();
const loads = new Map<string, LoadLoop>();

const host: InstanceHost = {
  async call(call) {
    const record = await send(call, machine);
    records.push(record);
    return record;
  },
  spoiled({ service, id: instance }, method) {
    records.push({
      service,
      method,
      result: "spoiled",
      machine,
      instance,
      tookMs: 0,
      transitMs: 0,
    });
  },
};

function obey(order: Order): void {
  for (const [id, instance] of instances) {
    if (order.instances.some((one) => one.id === id)) continue;
    instance.stop();
    instances.delete(id);
  }
  for (const one of order.instances)
    instances.getOrInsertComputed(one.id, () => new ApplicationInstance(one, host)).order = one;
  const wanted = new Map(order.loads.map((load) => [JSON.stringify(load), load]));
  for (const [key, loop] of loads) {
    if (wanted.has(key)) continue;
    void loop.stop();
    loads.delete(key);
  }
  for (const [key, load] of wanted) {
    const pace = { perSecond: load.perSecond, random: Math.random, tickMs: 50 };
    loads.getOrInsertComputed(
      key,
      () => new LoadLoop(pace, async () => void (await host.call(load))),
    );
  }
}

function statusOfAgent(url: string): Promise<number> {
  const [, , agentPort, page] = url.split("/");
  return new Promise((resolve) => {
    get({ host: "127.0.0.1", port: agentPort, path: `/${page}`, agent: false }, (response) =>
      resolve(response.resume().statusCode ?? 0),
    ).on("error", () => resolve(0));
  });
}

async function answer(request: IncomingMessage): Promise<Report | number> {
  if (request.url?.startsWith("/agent/")) return statusOfAgent(request.url);
  if (request.method === "PUT") obey((await json(request)) as Order);
  return { pid: process.pid, records: records.splice(0) };
}

createServer((request, response) => {
  // Without keep-alive, no connection of one trial reaches the next process on this address.
  response.setHeader("connection", "close");
  void answer(request).then((body) => response.end(JSON.stringify(body)));
}).listen(Number(port), ip);
