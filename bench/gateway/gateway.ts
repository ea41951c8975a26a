/** A gateway with TLS, a token and a rate limit, beside Envoy with the same; see README.md. */

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort } from "../../test/support/harness/free-port.ts";
import { type KeyPairFiles, TestCa } from "../../test/support/identity/certificates.ts";
import { aKeyServer, aSigningKey, bearerHeader } from "../../test/support/identity/token-issuer.ts";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { round } from "../median.ts";
import { startProgram, startWeirServer } from "../processes.ts";
import { startBackends } from "../proxy/backends.ts";
import { loadRound } from "../proxy/load.ts";
import { MAIN } from "../proxy/loads.ts";
import type { ProxyOptions } from "../proxy/proxy.ts";
import {
  addRound,
  type Contestant,
  type Figures,
  inTurn,
  type Round,
  withProxies,
} from "../proxy/rounds.ts";
import {
  type Launch,
  nodeCommand,
  type ProxySubject,
  type RunningProxy,
} from "../proxy/subject.ts";
import { variedMessages } from "../proxy/varied-requests.ts";
import { instance, startAgent } from "../proxy/weir.ts";
import type { BenchResult } from "../result.ts";
import { envoyGateway, PER_SECOND, type Site } from "./envoy-gateway.ts";
import { Visitors } from "./visitors.ts";

const USERS = 1_000;

/** Each round opens its connections anew, and their handshakes must not decide the figure. */
const ROUND_SECONDS = 4;

/** Until every token is cached, and the hot paths are compiled. V8 compiles them again after the first connections have closed. */
const WARM_UPS = 3;

const WEIR = ensureProgramBundle();

interface OpenSite {
  readonly site: Site;
  /** Varied requests, with the valid tokens of all users in turn. */
  readonly requests: readonly string[];
  readonly wrongToken: string;
  readonly ca: Buffer;
}

/** Issues a certificate and tokens, and starts a key server that the caller stops. */
export async function openSite(directory: string): Promise<OpenSite> {
  const key = await aSigningKey("k1", "RS256");
  const tokens = await Promise.all(
    Array.from({ length: USERS }, (_, i) => key.sign({ sub: `user-${i}` })),
  );
  const site = { keys: await aKeyServer([key.jwk]), certificate: new TestCa(directory).issue({}) };
  const ca = readFileSync(join(directory, "test-ca.crt"));
  const requests = variedMessages("shop.example.com", tokens);
  return { site, requests, wrongToken: await key.sign({ aud: "other" }), ca };
}

export async function gateway({ rounds, only, say }: ProxyOptions): Promise<BenchResult> {
  say("starting backends and proxies; the first run fetches Envoy");
  const directory = mkdtempSync(join(tmpdir(), "weir-bench-gateway-"));
  const { site, requests, wrongToken, ca } = await openSite(directory);
  const load = { ...MAIN, isTls: true, requests };
  const backends = await startBackends();
  const subjects = [
    weirGateway("weir", site, directory),
    weirGateway("no_filters", site, directory),
    envoyGateway(site),
  ].filter(({ name }) => name === "weir" || name.includes(only));
  const [figures, peers]: [Figures, Figures] = [{}, {}];
  try {
    await withProxies(subjects, backends.addresses, async (contestants) => {
      await checkGuards(contestants, ca, wrongToken);
      const visitors = new Map(
        contestants.map(({ proxy }) => [proxy, new Visitors(proxy.address, requests, ca)]),
      );
      const run = (proxy: RunningProxy, isCounted: boolean): Promise<Round> =>
        (visitors.get(proxy) as Visitors).during(
          () => loadRound(proxy, load, ROUND_SECONDS),
          isCounted,
        );
      const medians = await inTurn(contestants, run, { warmUps: WARM_UPS, name: "", rounds, say });
      const own = medians.get("weir") as Round;
      for (const { name, proxy } of contestants) {
        const measured = medians.get(name) as Round;
        const [into, prefix] = measured === own ? [figures, ""] : [peers, `${name}_`];
        addRound(into, prefix, "", measured);
        visitors.get(proxy)?.addFigures(into, prefix);
        if (measured === own) continue;
        figures[`ratio_${name}`] = round(own.requestsPerSecond / measured.requestsPerSecond);
        figures[`cpu_ratio_${name}`] = round(measured.cpuUs / own.cpuUs);
        figures[`p99_ratio_${name}`] = round(own.p99Ms / measured.p99Ms);
      }
    });
  } finally {
    site.keys.stop();
    await backends.stop();
    rmSync(directory, { recursive: true, force: true });
  }
  return { figures, peers };
}

/** @throws Error for a proxy that would be measured without its guard */
async function checkGuards(contestants: readonly Contestant[], ca: Buffer, wrongToken: string) {
  for (const { name, proxy } of contestants) {
    const status = await new Promise<number>((resolve, reject) => {
      const options = { ca, headers: bearerHeader(wrongToken), agent: false };
      get(`https://${proxy.address}/`, options, (response) =>
        resolve(response.resume().statusCode ?? 0),
      ).on("error", reject);
    });
    if ([401, 403].includes(status) === (name === "no_filters"))
      throw new Error(`${name} answers a token of another audience with ${status}`);
  }
}

/** A gateway with its own control plane. */
export function weirGateway(
  name: "weir" | "no_filters",
  site: Site,
  directory: string,
  { program = WEIR, ...launch }: Launch & { readonly program?: string } = {},
): ProxySubject {
  const jwt = { ...site.keys.jwt, claimHeaders: { "x-user": "sub" } };
  const rule = { backends: [{ service: "echo" }], ...(name === "weir" && { jwt }) };
  const limits = {
    kind: "Limits",
    name: "edge",
    spec: { rates: [{ name: "all", perSecond: PER_SECOND }] },
  };
  const documents = [
    { kind: "Route", name: "edge", spec: { rules: [rule] } },
    ...(name === "weir" ? [limits] : []),
  ];
  return {
    name,
    async start(backends) {
      const server = await startWeirServer();
      const instances = backends.map((backend, index) => instance(backend, index, "http1"));
      const registrar = await startAgent(server.address, instances, "http1");
      const file = join(directory, `${name}.json`);
      writeFileSync(file, JSON.stringify(documents));
      await promisify(execFile)(process.execPath, [
        WEIR,
        "apply",
        "-f",
        file,
        "--server",
        server.address,
      ]);
      const own = await startGateway(
        [...nodeCommand(launch), program],
        server.address,
        site.certificate,
        join(directory, name),
      );
      return {
        ...own,
        async stop() {
          for (const started of [own, registrar, server]) await started.stop();
        },
      };
    },
  };
}

async function startGateway(
  weir: readonly string[],
  controlPlane: string,
  { cert, key }: KeyPairFiles,
  stateDir: string,
) {
  const [address, admin] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const command = [...weir, "gateway", "--route", "edge", "--https", address];
  command.push("--https-cert", cert, "--https-key", key, "--admin", admin);
  command.push("--control-plane", controlPlane, "--state-dir", stateDir);
  const isReady = async () => (await fetch(`http://${admin}/ready`)).ok;
  return startProgram("the gateway", command, address, isReady);
}
