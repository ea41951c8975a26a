import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { findHaproxy, haproxyConfig } from "../../support/third-party/haproxy.ts";
import type { Nginx } from "../../support/third-party/nginx.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  LOADED_SERVICE,
  type RunOutcome,
  type RunScale,
} from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";

/** Replaces all instances while HAProxy discovers them by DNS. Failed requests are counted but do not fail the run. */
export function runHaproxyDnsTest(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const [port, dnsPort] = [await freePort(), await freePort()];
    const plane = await startControlPlane(stage, {
      settleAfter: scale.settleAfter,
      flags: ["--dns", `127.0.0.1:${dnsPort}`],
    });
    const registrar = new Registrar(stage, plane, LOADED_SERVICE);
    const start = async (name: string): Promise<Nginx> => {
      const nginx = await stage.nginx({ name });
      await registrar.register(nginx);
      return nginx;
    };
    const olds: Nginx[] = [];
    for (let i = 1; i <= scale.instances; i++) olds.push(await start(`old-${i}`));
    await waitUntilSettled(plane);
    const config = join(stage.directory, "haproxy.cfg");
    const socket = join(stage.directory, "haproxy.sock");
    const byDns = `  server-template ${LOADED_SERVICE} 30 _${LOADED_SERVICE}._tcp.weir resolvers weir init-addr none check
resolvers weir
  nameserver weir1 127.0.0.1:${dnsPort}
  accepted_payload_size 8192
`;
    await writeFile(config, haproxyConfig({ port, socket, backend: LOADED_SERVICE }) + byDns);
    stage.spawnCommand("haproxy", [findHaproxy() ?? "haproxy", "-db", "-f", config]);
    const origin = `http://127.0.0.1:${port}`;
    await waitUntil("HAProxy answers", async () => (await fetch(origin)).ok);
    const load = new LoadGenerator({
      targets: [{ id: "haproxy", origin }],
      requestsPerSecond: scale.requestsPerSecond,
      slowShare: 0,
    });
    for (const old of olds) {
      await start(old.name.replace("old", "new"));
      await stage.command(["drain", LOADED_SERVICE, old.name, "--server", plane.address]);
      await old.kill();
      await registrar.deregister(old);
    }
    const { requests, failed } = await load.finish();
    stage.note(`by DNS, ${failed} of ${requests} requests failed`);
    return buildRunOutcome("haproxy by DNS", { dns_requests: requests, dns_failed: failed }, []);
  });
}
