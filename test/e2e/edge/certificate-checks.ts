import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Stage } from "../harness/stage.ts";
import { type Pebble, startPebble, UNREACHABLE_HOST } from "./pebble.ts";
import {
  type EdgeMesh,
  STEP_TIMEOUT_MS,
  startBalancer,
  startEdgeMesh,
  startGateway,
  type TestGateway,
} from "./site.ts";
import { HttpsLoadGenerator } from "./visitors.ts";

/** The certificate lifetime. Renewal begins after two thirds of it, and takes about ten seconds. */
const LIFE_SECONDS = 90;

const [SHOP, BLOG, ADDED, LAST] = [
  "shop.example.com",
  "blog.example.com",
  "added.example.com",
  "last.example.com",
] as const;

/**
 * Checks that two gateways behind HAProxy, each on a different replica, obtain and renew certificates from Pebble while
 * processes restart and fail.
 */
export async function checkCertificates(stage: Stage) {
  const httpPort = await freePort();
  const pebble = await startPebble(stage, httpPort, LIFE_SECONDS);
  const mesh = await startEdgeMesh(stage);
  await mesh.route([]);
  const settings = { ...pebble.settings, acmeEmail: "ops@example.com", join: mesh.edgeToken };
  const [one, other] = mesh.addresses;
  const a = await startGateway(stage, "a", { ...settings, controlPlane: [one], workers: 2 });
  const b = await startGateway(stage, "b", { ...settings, controlPlane: [other] });
  const balancer = await startBalancer(stage, httpPort, [a, b]);
  const judge = new Judge(stage, pebble, [a, b]);

  await mesh.route([SHOP, BLOG, UNREACHABLE_HOST]);
  const first = await judge.checkSharedCertificates("beside a host that fails validation", [
    SHOP,
    BLOG,
  ]);
  const visitors = new HttpsLoadGenerator(balancer.httpsPort, pebble.root, [SHOP, BLOG]);
  stage.onClose(() => visitors.stop());
  await mesh.route([SHOP, BLOG, UNREACHABLE_HOST, ADDED]);
  await judge.checkSharedCertificates("after the Route got a host", [ADDED]);
  visitors.hosts.push(ADDED);
  await a.takeOver();
  await judge.checkSharedCertificates("after a take-over", visitors.hosts, 0);
  await balancer.set(b, "drain");
  await b.stop();
  await b.loseDisk();
  await b.start();
  await judge.checkSharedCertificates(
    "when a gateway without its disk is ready",
    visitors.hosts,
    0,
  );
  await balancer.set(b, "ready");
  const second = await judge.checkSharedCertificates(
    "after a renewal",
    [SHOP, BLOG],
    STEP_TIMEOUT_MS,
    first,
  );
  await judge.checkAlarmsAndMetrics(mesh);
  await mesh.first.kill();
  await judge.checkSharedCertificates(
    "after a renewal without the first replica",
    [SHOP, BLOG],
    STEP_TIMEOUT_MS,
    second,
  );
  await judge.orderedOnce(visitors.hosts);
  await mesh.first.restart();

  const hosts = [...visitors.hosts];
  await visitors.stop();
  await judge.survivesDeath(() => mesh.route([...hosts, LAST]));
  pebble.program.signal("SIGKILL");
  await a.takeOver();
  await judge.checkSharedCertificates("after a restart without the authority", [LAST], 0);
  await judge.checkKeysStayOnGateways();
  const { checks, wrong } = judge;
  return { checks, wrong, requests: visitors.sentCount, failures: visitors.failures };
}

class Judge {
  checks = 0;
  readonly wrong: string[] = [];
  readonly #stage: Stage;
  readonly #pebble: Pebble;
  #gateways: readonly TestGateway[];

  constructor(stage: Stage, pebble: Pebble, gateways: readonly TestGateway[]) {
    [this.#stage, this.#pebble, this.#gateways] = [stage, pebble, gateways];
  }

  /**
   * Checks that all gateways serve the same valid certificate per host, with a serial that is not in `former`. @returns
   * the serials
   */
  async checkSharedCertificates(
    when: string,
    hosts: readonly string[],
    withinMs = STEP_TIMEOUT_MS,
    former: string[] = [],
  ) {
    const serials: string[] = [];
    for (const host of hosts) {
      const agreed = async () => {
        // Open three connections per gateway, to reach each of its workers.
        const asked = this.#gateways.flatMap((one) => [one, one, one]);
        const shown = await Promise.all(asked.map((one) => one.serialFor(host, this.#pebble.root)));
        const [serial, ...others] = new Set(shown);
        if (serial !== undefined && others.length === 0 && !former.includes(serial)) return serial;
        if (withinMs > 0) await new Promise((resolve) => setTimeout(resolve, 500));
        return undefined;
      };
      const serial = await waitUntil(host, agreed, { timeoutMs: withinMs }).catch(() => "");
      this.#check(serial !== "", `all gateways show one certificate for ${host} ${when}`);
      serials.push(serial);
    }
    return serials;
  }

  /** Checks in the CA's records that no certificate was renewed before it was due. */
  async orderedOnce(hosts: readonly string[]): Promise<void> {
    const issued = await this.#pebble.issued();
    for (const host of hosts) {
      const times = issued.filter((one) => one.checkHost(host)).map((one) => +one.validFromDate);
      const gaps = times.slice(1).map((atMs, i) => (atMs - (times[i] ?? 0)) / 1_000);
      const isOnce =
        gaps.length > 0 && gaps.every((seconds) => seconds >= (LIFE_SECONDS * 2) / 3 - 2);
      this.#check(isOnce, `${host} was renewed only when it was due: after ${gaps.join(", ")} s`);
    }
    const attempts = (await this.#orders(UNREACHABLE_HOST)).length;
    this.#check(attempts > 0 && attempts <= 2, `the failing host backs off: ${attempts} orders`);
  }

  async checkAlarmsAndMetrics(mesh: EdgeMesh): Promise<void> {
    const alarms = await mesh.findings();
    const isNamed = alarms.includes(`acme:${UNREACHABLE_HOST} of gateway default/edge`);
    this.#check(isNamed && alarms.includes("validation failed"), "an alarm has the failing host");
    this.#check(!alarms.includes(SHOP), "no alarm has a host that is renewed in time");
    for (const { name, admin } of this.#gateways) {
      const page = await (await fetch(`http://${admin}/metrics`)).text();
      const endOf = (host: string) => Number(page.split(`{id="acme:${host}"} `)[1]?.split("\n")[0]);
      const isTold = endOf(SHOP) > Date.now() / 1_000 && endOf(UNREACHABLE_HOST) === 0;
      this.#check(isTold, `the metrics of ${name} have the end of each certificate`);
    }
  }

  /** Kills the gateway that orders the certificate for the host `LAST`. Exactly one certificate must be issued. */
  async survivesDeath(addHost: () => Promise<void>): Promise<void> {
    const all = this.#gateways;
    const [victim] = await Promise.all([
      waitUntil("an order begins", async () => (await this.#orders(LAST))[0], {
        timeoutMs: STEP_TIMEOUT_MS,
      }),
      addHost(),
    ]);
    await victim.stop("SIGKILL");
    this.#gateways = all.filter((one) => one !== victim);
    await this.checkSharedCertificates(`after ${victim.name} died in its order`, [LAST]);
    await victim.start();
    this.#gateways = all;
    await this.checkSharedCertificates(`after ${victim.name} came back`, [LAST], 0);
    const issued = (await this.#pebble.issued()).filter((one) => one.checkHost(LAST));
    this.#check(issued.length === 1, `${LAST} was issued once`);
  }

  async checkKeysStayOnGateways(): Promise<void> {
    const { directory } = this.#stage;
    const saved = await readFile(join(directory, "a/acme", SHOP), "utf8");
    // The second line of the PEM contains part of the private key.
    const secret = /PRIVATE KEY-----\\n[^\\]+\\n([^\\]+)/.exec(saved)?.[1] ?? "";
    const holders: string[] = [];
    for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      const content = entry.isFile() ? await readFile(path, "latin1").catch(() => "") : "";
      if (content.includes(secret)) holders.push(path.slice(directory.length + 1));
    }
    const isKept = holders.every((path) => /^[ab]\/acme\//.test(path));
    this.#check(isKept, `only gateways have a key on disk: ${holders.slice(0, 3).join(", ")}`);
  }

  /** Returns the ordering gateway for each certificate order that was started for `host`. */
  async #orders(host: string): Promise<TestGateway[]> {
    const lists = this.#gateways.map(async (one) => {
      const lines = (await readFile(one.logPath, "utf8")).split("\n");
      return lines.flatMap((line) =>
        line.includes("ordering a") && line.includes(host) ? one : [],
      );
    });
    return (await Promise.all(lists)).flat();
  }

  #check(isRight: boolean, what: string): void {
    this.checks++;
    if (!isRight) this.wrong.push(`it is not true that ${what}`);
    this.#stage.note(`${isRight ? "" : "WRONG: "}${what}`);
  }
}
