/** A single-threaded server is busy with one request, so its backlog fills and further connection attempts time out. */
import { join } from "node:path";
import { freePort } from "../../../support/harness/free-port.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { createProxySender } from "../../../support/proxy/request-senders.ts";
import { between, type HarmlessCondition, PATIENCE_MS } from "./condition.ts";
import { writesAndReads } from "./shop.ts";

const SERVER = join(import.meta.dirname, "single-threaded.py");

export const BACKLOG_CONDITION: HarmlessCondition = {
  name: "a full backlog",
  // With mutual TLS, the instance's agent runs health checks. They fail on a full backlog, and the baseline has none.
  callers: [
    ["agent-http1", "http1"],
    ["workers", "http1"],
    ["gateway", "http1"],
    ["library", "http1"],
  ],
  patienceMs: PATIENCE_MS.patient,
  async start({ stage, service, protocol, random }) {
    const start = async (name: string, role: "primary" | "backup") => {
      const port = await freePort();
      stage.spawnCommand(`${service}-${name}`, ["python3", SERVER, `${port}`, role]);
      const send = createProxySender(protocol, port, service);
      const get = (path: string) => send(PATIENCE_MS.patient, { method: "GET", path });
      await waitUntil(`${service}-${name} responds`, () => get("/"));
      return { port, send, get, spec: { service, protocol, name, role } };
    };
    // The baseline has its own primary, so that the two loads do not compete for one backlog.
    const [primary, backup, twin] = await Promise.all([
      start("primary", "primary"),
      start("backup", "backup"),
      start("baseline", "primary"),
    ]);
    return {
      instances: [primary, backup],
      baseline: writesAndReads(twin.send),
      loadThrough: ({ send }) => writesAndReads(send),
      disturb() {
        const path = `/busy/${between(random, 5_000, 7_000)}`;
        return Promise.all([primary.get(path), twin.get(path)]);
      },
    };
  },
};
