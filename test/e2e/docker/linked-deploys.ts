import assert from "node:assert/strict";
import { waitForInstances } from "./guarantees.ts";
import type { Hosts } from "./hosts.ts";

const GATEWAY = "http://127.0.0.1:8000";
const INDEPENDENT = "docker compose -f linked.yaml";
const DEPENDENT = `${INDEPENDENT} -f depends-on.yaml`;

/** The cycles come last, because the agent remembers which services have called each other. */
const DEPLOYS = [
  { title: "a chain with depends_on", compose: DEPENDENT, calls: "orders/reports" },
  {
    title: "only the end of that chain",
    compose: DEPENDENT,
    calls: "orders/reports",
    args: "--no-deps reports",
  },
  {
    title: "a cycle with depends_on and an open stream",
    compose: DEPENDENT,
    calls: "orders/web/reports",
    hasStream: true,
  },
  { title: "a cycle", compose: INDEPENDENT, calls: "orders/web/reports" },
];

/** Replaces services together with their callers, while the gateway receives POST requests that pass through all of them. */
export async function checkLinkedDeploys(hosts: Hosts, say: (line: string) => void): Promise<void> {
  const { docker } = hosts;
  try {
    for (const { title, compose, calls, args = "", hasStream } of DEPLOYS) {
      await docker.run(`${compose} up -d`);
      for (const service of ["web", "orders", "reports"]) await waitForInstances(hosts, service);
      if (hasStream) await docker.start(`exec curl -sN -d stream ${GATEWAY}/0`).line(/open/);
      const output = await docker.run(`
        (sleep 2; ${compose} up -d --force-recreate ${args} >&2; sleep 3) & deploy=$!
        while kill -0 $deploy; do
          echo $(curl -sS -w ' %{http_code} %{time_total}' -d order ${GATEWAY}/100/${calls} 2>&1) & sleep 0.1
        done
        wait $deploy; wait`);
      const responses = output.split("\n");
      const lost = responses.filter((line) => !/"body":"order".* 200 \S+$/.test(line));
      assert.equal(lost.length, 0, `${title}: ${lost.join("\n")}`);
      const slowest = Math.max(...responses.map((line) => Number(line.split(" ").at(-1))));
      say(
        `replacing ${title} lost none of ${responses.length} requests, and the slowest took ${slowest.toFixed(1)} s`,
      );
    }
  } finally {
    await docker.run(`${INDEPENDENT} down -t 0`);
  }
}
