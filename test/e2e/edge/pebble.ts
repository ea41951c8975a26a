import { X509Certificate } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Agent, request } from "undici";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import type { Stage } from "../harness/stage.ts";

/** A host name that resolves to an address at which no program listens. */
export const UNREACHABLE_HOST = "misdirected.example.com";

/** Starts Let's Encrypt's test CA, with a DNS server that resolves all names but `MISDIRECTED` to 127.0.0.1. */
export async function startPebble(
  stage: Stage,
  httpPort: number,
  lifeSeconds: number,
  name = "pebble",
) {
  const dns = await startDns(stage);
  const ca = new TestCa(stage.directory, `${name}-port`);
  const { cert: certificate, key: privateKey } = ca.issue();
  const [listenAddress, managementListenAddress] = [await freeAddress(), await freeAddress()];
  const settings = {
    listenAddress,
    managementListenAddress,
    certificate,
    privateKey,
    httpPort,
    tlsPort: await freePort(),
    certificateValidityPeriod: lifeSeconds,
  };
  await writeFile(join(stage.directory, `${name}.json`), JSON.stringify({ pebble: settings }));
  // Disables authorization reuse, so that every renewal is validated again.
  const env = ["PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0"];
  const command = ["pebble", "-strict", "-config", `${name}.json`, "-dnsserver", dns];
  const program = stage.spawnCommand(name, ["env", ...env, ...command]);
  const dispatcher = new Agent({ connect: { ca: ca.pem } });
  stage.onClose(() => dispatcher.destroy());
  const page = async (path: string): Promise<string> =>
    (await request(`https://${managementListenAddress}${path}`, { dispatcher })).body.text();
  return {
    program,
    /** The settings that point a gateway at this CA. */
    settings: { acme: `https://${listenAddress}/dir`, acmeCa: ca.path },
    root: await waitUntil("Pebble answers", () => page("/roots/0")),
    /** Returns all certificates that Pebble has issued, oldest first. */
    async issued(): Promise<X509Certificate[]> {
      const log = await readFile(program.logPath, "utf8");
      const serials = Array.from(
        log.matchAll(/Issued certificate serial (\w+)/g),
        ([, one]) => one,
      );
      const pages = await Promise.all(serials.map((one) => page(`/cert-status-by-serial/${one}`)));
      return pages.map((text) => new X509Certificate(JSON.parse(text).Certificate));
    },
  };
}

export type Pebble = Awaited<ReturnType<typeof startPebble>>;

async function startDns(stage: Stage): Promise<string> {
  const [dns, management] = [await freeAddress(), await freeAddress()];
  const off = ["-defaultIPv6", "-http01", "-https01", "-tlsalpn01"].flatMap((flag) => [flag, ""]);
  const flags = ["-dns01", dns, "-management", management, ...off];
  stage.spawnCommand("dns", ["env", "pebble-challtestsrv", ...flags]);
  const body = JSON.stringify({ host: UNREACHABLE_HOST, addresses: ["127.0.0.9"] });
  await waitUntil(
    "pebble-challtestsrv answers (apt-get install pebble)",
    async () => (await fetch(`http://${management}/add-a`, { method: "POST", body })).ok,
  );
  return dns;
}
