import { existsSync, mkdirSync, readdirSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { findNatsServer, NatsServerProcess } from "../../support/replication/nats-server.ts";
import {
  anOwnNatsClusterHarness,
  connectAs,
  HANG_TIMEOUT_MS,
  natsMemberOf,
  SLOW_WAIT,
} from "./own-nats-site.ts";

const natsFlag = `--nats-program=${findNatsServer()}`;

/** Whether the NATS server at `address` accepts a client with the given replica's credentials. */
function admits(address: string, member: ReturnType<typeof natsMemberOf>) {
  return connectAs(address, member).then(
    (connection) => connection.close().then(() => true),
    () => false,
  );
}

describe.skipIf(!findNatsServer())("a cluster that runs its own NATS", () => {
  test(
    "a single server's resources survive its migration to a cluster",
    async () => {
      const { cwd, at, weir, start, found, ask, apply, resources } =
        await anOwnNatsClusterHarness();
      await weir("init", "--state-dir=a");
      const single = start("a");
      await apply("a", "billing", "1s");
      for (const timeout of ["1s", "2s"]) await apply("a", "orders", timeout);
      const before = await resources("a");
      await expect(found()).rejects.toThrow("is in use by process");
      await single.end();
      const token = await found();
      mkdirSync(join(cwd, "used"));
      writeFileSync(join(cwd, "used/policies"), "");
      await expect(weir("server", "--state-dir=used", "--join", token)).rejects.toThrow(
        "two sources",
      );
      const first = start("a");
      const [b, formerC] = [start("b", "--join", token), start("c", "--join", token)];
      await first.line(/changes wait while the data moves/, { timeoutMs: HANG_TIMEOUT_MS });
      await first.end("SIGKILL");
      const again = start("a");
      await waitUntil(
        async () => expect(await ask("b", "members")).toContain("no: its replicas share a machine"),
        SLOW_WAIT,
      );
      expect(JSON.stringify(before)).toContain("billing");
      expect(await resources("c")).toEqual(before);

      const { folder: damagedNatsMember } = natsMemberOf(cwd, "c");
      await formerC.end();
      const blocks = `${damagedNatsMember}/cluster/jetstream/WEIR/streams/KV_weir-weir-policies/msgs`;
      for (const name of readdirSync(blocks).filter((one) => one.endsWith(".blk")))
        truncateSync(join(blocks, name), Math.floor(statSync(join(blocks, name)).size / 2));
      const damaged = start("c");
      await waitUntil("a damaged copy is replaced", () => !existsSync(damagedNatsMember), {
        timeoutMs: HANG_TIMEOUT_MS,
      });
      await waitUntil(
        "all three have the data again",
        async () => (await ask("b", "members")).includes("no: its replicas share a machine"),
        SLOW_WAIT,
      );
      const { folder: formerNatsMember } = natsMemberOf(cwd, "c");
      await damaged.end();
      const c = start("c", "--replica-id=renamed");
      await waitUntil(
        "a disk under another id has a new seat",
        () => !existsSync(formerNatsMember),
        { timeoutMs: HANG_TIMEOUT_MS },
      );
      await apply("b", "orders", "3s");
      await ask("a", "token", "revoke", "replica/renamed");
      expect(await c.exited).toBe(78);
      await waitUntil(
        "c is shut out",
        async () => !(await admits(at("a", 2), natsMemberOf(cwd, "c"))),
        SLOW_WAIT,
      );
      expect(await admits(at("a", 2), natsMemberOf(cwd, "b"))).toBe(true);
      await expect(weir("token", "revoke", "replica/b", "--server", at("a"))).rejects.toThrow(
        "not a majority",
      );
      const latest = await resources("a");
      await Promise.all([b.end("SIGKILL"), again.end()]);
      // The repeated command changes nothing, and so prints no token.
      expect(await found()).toBe("");
      await expect(found(`--advertise=${at("b")}`)).rejects.toThrow("add --alone");
      await found("--alone");
      const rebuilt = start("a");
      expect(await resources("a")).toEqual(latest);
      await apply("a", "orders", "4s");
      expect(JSON.parse(await ask("a", "members", "-o", "json")).members).toHaveLength(1);
      await expect(weir("server", "--state-dir=b", natsFlag)).rejects.toThrow(
        "revoked when the cluster was rebuilt",
      );
      await rebuilt.end();
      await expect(weir("server", "--state-dir=b", natsFlag)).rejects.toThrow(
        "this replica was revoked; to join again",
      );
    },
    6 * HANG_TIMEOUT_MS,
  );

  test(
    "a cluster rejects a NATS server that presents a service's certificate, even with the right password",
    async () => {
      const { cwd, at, weir, start, found, ask } = await anOwnNatsClusterHarness();
      const token = await found();
      start("a");
      const second = start("b", "--join", token);
      await second.line(/connected to NATS/, { timeoutMs: HANG_TIMEOUT_MS });
      const forService = await ask("a", "token", "create", "--service=orders");
      await weir("join", forService.trim(), "--identity=orders");
      const { folder, password } = natsMemberOf(cwd, "b");
      const tls = `cert_file: "${cwd}/orders/cert.pem", key_file: "${cwd}/orders/key.pem", ca_file: "${folder}/ca.pem"`;
      const routes = `routes: ["nats://route:${password}@${at("b", 3)}"]`;
      const stranger = await NatsServerProcess.start({
        config: `cluster { name: "weir", listen: "127.0.0.1:-1", ${routes}, tls { ${tls} } }`,
      });
      onTestFinished(() => stranger.stop());
      await second.line(
        /TLS route handshake error: tls: .*(unknown authority|provide a certificate)/,
        { timeoutMs: HANG_TIMEOUT_MS },
      );
    },
    2 * HANG_TIMEOUT_MS,
  );
});
