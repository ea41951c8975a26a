/** The cost of 1,000 rules, each with a split and a header change, in the agent and in Envoy; see README.md. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort } from "../../test/support/harness/free-port.ts";
import { sendRequestTo } from "../../test/support/proxy/http-client.ts";
import { round } from "../median.ts";
import { pathOf, startWeirServer } from "../processes.ts";
import { startBackends } from "../proxy/backends.ts";
import { startEnvoy } from "../proxy/envoy.ts";
import { loadRound, ROUND_SECONDS } from "../proxy/load.ts";
import { MAIN } from "../proxy/loads.ts";
import { type ProxyOptions, WARM_UPS } from "../proxy/proxy.ts";
import { addRound, type Figures, inTurn, withProxies } from "../proxy/rounds.ts";
import type { ProxySubject } from "../proxy/subject.ts";
import { instance, startAgent } from "../proxy/weir.ts";
import type { BenchResult } from "../result.ts";

const PREFIXES = Array.from({ length: 1_000 }, (_, i) => `/api/r${i}`);

const WEIGHTS = Object.entries({ v1: 90, v2: 10 });

/** The last of the four backends is the new version. */
const versionOf = (index: number): string => (index < 3 ? "v1" : "v2");

/** Every proxy gets the same requests, one rule after the other. They are made once, so that wrk has little to do. */
const SCRIPT = `
local requests, turn = {}, 0
function init()
  for i = 0, ${PREFIXES.length - 1} do requests[i] = wrk.format(nil, "/api/r" .. i .. "/items/7") end
end
function request()
  turn = (turn + 7) % ${PREFIXES.length}
  return requests[turn]
end
`;

const RULES = PREFIXES.map((prefix, i) => ({
  matches: [{ path: { prefix } }],
  backends: WEIGHTS.map(([version, weight]) => ({ subset: { version }, weight })),
  requestHeaders: { set: { "x-route": `r${i}` } },
}));

export async function routes({ rounds, long, say }: ProxyOptions): Promise<BenchResult> {
  say("starting backends and proxies; the first run fetches Envoy");
  const directory = mkdtempSync(join(tmpdir(), "weir-bench-routes-"));
  const load = { ...MAIN, script: join(directory, "requests.lua") };
  writeFileSync(load.script, SCRIPT);
  const backends = await startBackends();
  const subjects = [
    agentWith("weir", "echo", directory),
    agentWith("no_rules", undefined, directory),
    agentWith("other_service", "other", directory),
    envoyWithRules,
  ];
  const [figures, peers]: [Figures, Figures] = [{}, {}];
  try {
    const medians = await withProxies(subjects, backends.addresses, (contestants) => {
      const seconds = long ? ROUND_SECONDS : 1;
      return inTurn(contestants, (proxy) => loadRound(proxy, load, seconds), {
        name: "",
        rounds,
        say,
        warmUps: WARM_UPS,
      });
    });
    const ratio = (name: string, other: string): number =>
      round(
        (medians.get(name)?.requestsPerSecond ?? 0) / (medians.get(other)?.requestsPerSecond ?? 0),
      );
    figures["ratio_no_rules"] = ratio("weir", "no_rules");
    figures["ratio_envoy"] = ratio("weir", "envoy");
    figures["ratio_other_service"] = ratio("other_service", "no_rules");
    for (const [name, measured] of medians) {
      if (name === "weir") addRound(figures, "", "", measured);
      else addRound(peers, `${name}_`, "", measured);
    }
  } finally {
    await backends.stop();
    rmSync(directory, { recursive: true, force: true });
  }
  return { figures, peers };
}

/** @param ruled the service that has the rules; the load calls `echo` */
function agentWith(name: string, ruled: string | undefined, directory: string): ProxySubject {
  return {
    name,
    async start(backends) {
      const server = await startWeirServer();
      const instances = backends.map((backend, index) => ({
        ...instance(backend, index, "http1"),
        metadata: { version: versionOf(index) },
      }));
      const others = ruled === "other" ? instances.map((one) => ({ ...one, service: ruled })) : [];
      const agent = await startAgent(server.address, [...instances, ...others], "http1");
      if (ruled !== undefined) {
        const file = join(directory, `${name}.json`);
        writeFileSync(file, JSON.stringify({ kind: "Route", name: ruled, spec: { rules: RULES } }));
        // The agent then watches that service.
        await sendRequestTo(
          { port: Number(agent.address.split(":")[1]) },
          { headers: { host: `${ruled}.weir` } },
        );
        const apply = ["apply", "-f", file, "--wait", "--server", server.address];
        await promisify(execFile)(process.execPath, [pathOf("../src/apps/cli/main.ts"), ...apply]);
      }
      return {
        ...agent,
        async stop() {
          await agent.stop();
          await server.stop();
        },
      };
    },
  };
}

const labelled = (version: string): object => ({ filter_metadata: { "envoy.lb": { version } } });

/** The same rules as Envoy's documentation writes them: a list of routes, with weighted subsets of one cluster. */
const envoyWithRules: ProxySubject = {
  name: "envoy",
  async start(backends) {
    const subsets = { lb_subset_config: { subset_selectors: [{ keys: ["version"] }] } };
    return startEnvoy(backends, [await freePort()], subsets, {
      endpoint: (index) => ({ metadata: labelled(versionOf(index)) }),
      routes: (name) =>
        PREFIXES.map((prefix, i) => {
          const clusters = WEIGHTS.map(([version, weight]) => ({
            name,
            weight,
            metadata_match: labelled(version),
          }));
          const header = { key: "x-route", value: `r${i}` };
          return {
            match: { path_separated_prefix: prefix },
            route: { weighted_clusters: { clusters }, timeout: "15s" },
            request_headers_to_add: [{ header, append_action: "OVERWRITE_IF_EXISTS_OR_ADD" }],
          };
        }),
    });
  },
};
