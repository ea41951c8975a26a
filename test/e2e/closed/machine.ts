import { join } from "node:path";
import type { RunningProcess } from "../../support/harness/running-process.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { prepareShells } from "../docker/hosts.ts";
import { FORGED, PATIENCE } from "./callers.ts";
import { curlWay, type Site } from "./site.ts";

const APPLICATION = join(import.meta.dirname, "application.mjs");

/** The service runs beside an agent of its own, in a network namespace that stands for its machine. */
export async function prepareMachine(): Promise<Site> {
  const { folder, shellIn } = prepareShells();
  const newMachine = async (): Promise<number | undefined> => {
    const holder = shellIn("/proc/self/ns/net", folder).start(
      "exec unshare --net sh -c 'ip link set lo up; echo up; exec sleep 86400'",
    );
    await holder.line(/up/);
    return holder.child.pid;
  };
  const [near, far] = [await newMachine(), await newMachine()];
  const callers = shellIn(`/proc/${near}/ns/net`, folder);
  const destination = shellIn(`/proc/${far}/ns/net`, folder);
  const address = (n: number): string =>
    `ip addr add 10.86.0.${n}/24 dev eth0; ip addr add fd86::${n}/64 dev eth0 nodad; ip link set eth0 up`;
  await callers.run(`ip link add eth0 type veth peer name eth0 netns ${far}; ${address(2)}`);
  await destination.run(`${address(1)}; ip addr add 10.86.0.3/24 dev eth0`);

  let [token, agent, application]: [string, RunningProcess?, RunningProcess?] = [""];
  const site: Site = {
    callers,
    destination,
    async start() {
      token = await callers.run("weir token create --service orders");
      await site.restartApplication();
      await site.startAgent(true);
    },
    directWays: async () => [
      curlWay("own port", false, "http://10.86.0.1:8080/"),
      curlWay("own port, forged caller", false, "http://10.86.0.1:8080/", FORGED),
      curlWay("own port at a second address", false, "http://10.86.0.3:8080/"),
      curlWay("own port over IPv6", false, "http://[fd86::1]:8080/"),
    ],
    localWays: async () => [],
    arrived: async () =>
      JSON.parse(await destination.run("curl -sf http://127.0.0.1:8080/arrived")),
    stopAgent: async (signal) => void (await agent?.end(signal)),
    async startAgent(closesPorts) {
      const mode = closesPorts ? "--direct-access blocked" : "";
      agent = destination.start(
        `unset WEIR_IDENTITY WEIR_SERVER; WEIR_JOIN=${token} exec weir agent --service orders --port 8080 --state-dir orders --drain-deadline 2s --close-timeout 1s ${mode} 2>&1`,
      );
      await agent.line(/is up/, PATIENCE);
    },
    async restartApplication() {
      await application?.end("SIGTERM");
      application = destination.start(`exec "${process.execPath}" "${APPLICATION}"`);
      await waitUntil("the application listens", site.arrived, PATIENCE);
    },
  };
  return site;
}
