import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { generatePrivateKey, publicKeyOf } from "../../../src/identity/tls/keys.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { connectTestApi, startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { aTerminal } from "../../support/programs/commands.ts";

const ACCESS = "{ kind: Access, name: orders, spec: { allow: [{ callers: [web] }] } }";

/** A secured server with an Access. Commands use the operator identity of `weir init`, unless they name another. */
async function aSecuredServer(initFlags = "") {
  const terminal = aTerminal();
  const listen = `127.0.0.1:${await freePort()}`;
  const path = (...names: string[]): string => join(terminal.folder, ...names);
  const must = async (line: string): Promise<string> => {
    const { exit, out, err } = await terminal.run(line);
    expect(exit, `${line}: ${err}`).toBe(0);
    return out.trim();
  };
  const serve = () => terminal.server("--listen", listen, "--state-dir", ".weir/server");
  await must(`init --state-dir .weir/server ${initFlags}`.trim());
  let server = await serve();
  terminal.write("access.yaml", ACCESS);
  await must("apply -f access.yaml");
  return {
    ...terminal,
    path,
    must,
    async join(folder: string, tokenFlags: string) {
      await must(`join ${await must(`token create ${tokenFlags}`)} --identity ${folder}`);
    },
    async loseDisk() {
      await server.end("SIGKILL");
      rmSync(path(".weir/server"), { recursive: true });
    },
    async restart() {
      server = await serve();
    },
  };
}

test("a backup and the operator's identity restore a secured mesh, even after the identity's key was replaced", async () => {
  const site = await aSecuredServer("--certificate-ttl 5s");
  await site.join("orders", "--service orders");
  expect(await site.must("backup saved")).toContain("encrypted for admin");
  const keyOf = () => readFileSync(site.path(".weir/identity/key.pem"), "utf8");
  const former = keyOf();
  await waitUntil("the certificate is renewed", async () => {
    await site.run("whoami");
    return keyOf() !== former;
  });
  await site.loseDisk();
  await site.must("restore saved --state-dir .weir/server");
  await site.restart();
  expect(await site.must("get access orders")).toContain("orders");
  expect(await site.must("whoami --identity orders")).toContain("svc/orders");
});

test("a timer's backup is restored by every operator who is not revoked, but not by the timer or a thief", async () => {
  const site = await aSecuredServer();
  cpSync(site.path(".weir/identity"), site.path("safe"), { recursive: true });
  await site.join("ann", "--role operator --name ann");
  await site.join("bob", "--role operator --name bob");
  await site.join("timer", "--role reader --name timer");
  const grants = [{ to: ["reader/timer"], verbs: ["admin"], on: ["*"] }];
  site.write("rights.yaml", JSON.stringify({ kind: "Rights", name: "timer", spec: { grants } }));
  await site.must("apply -f rights.yaml");
  await site.must("token revoke operator/bob");
  await site.must("backup saved --identity timer");
  await site.loseDisk();

  const [replica = ""] = readdirSync(site.path("saved"));
  for (const name of readdirSync(site.path("saved", replica)))
    expect(readFileSync(site.path("saved", replica, name), "latin1")).not.toContain("PRIVATE KEY");
  for (const identity of ["timer", "bob"]) {
    const { exit, err } = await site.run(`restore saved --state-dir other --identity ${identity}`);
    expect([exit, err]).toEqual([2, expect.stringMatching(/encrypted for admin \S+, ann \S+ \(/)]);
    expect(existsSync(site.path("other"))).toBe(false);
  }
  const stolen = await site.run("restore saved --state-dir stolen --identity none");
  expect(stolen.err).toContain("the server cannot start without its key");
  const forged = await site.run("init --state-dir stolen --identity thief");
  expect(forged.err).toContain("replica-key.pem is missing");

  await site.must("restore saved --state-dir drill --identity safe");
  await site.must("restore saved --identity ann --state-dir .weir/server");
  await site.restart();
  expect(await site.must("get access orders --identity ann")).toContain("orders");
});

test("after a theft, a backup fails until a new operator has a backup key, and the stolen identity cannot open it", async () => {
  const site = await aSecuredServer();
  await site.must("backup earlier");
  cpSync(site.path(".weir/identity"), site.path("stolen"), { recursive: true });
  await site.must("ca rotate --compromised");
  await site.must("init --replace --state-dir .weir/server");
  site.write("token", await site.must("token create --role operator --name ci --bearer"));
  const byToken = "--token-file token --ca .weir/identity/ca.pem";
  const refused = await site.run(`backup refused ${byToken}`);
  expect(refused).toMatchObject({ exit: 1, err: expect.stringContaining("no operator could") });
  expect(refused.out).toMatch(/saved .*authority/);

  await site.must("backup first");
  await site.must(`backup later ${byToken}`);
  expect((await site.run("restore later --state-dir a --identity stolen")).exit).toBe(2);
  expect(await site.must("restore later --state-dir b")).toContain("replica-key.pem");
  expect(await site.must("restore earlier --state-dir c")).toContain("replica-key.pem");
});

test("a caller who may make backups but is no operator cannot have one encrypted for its own key", async () => {
  const cluster = await startSecureCluster({ mode: "permissive" });
  const member = await cluster.member("reader", "timer");
  const backupKey = publicKeyOf(generatePrivateKey());
  const ca = join(cluster.operatorFolder, "ca.pem");
  const anonymous = connectTestApi(cluster.address, { ca });
  for (const { backups } of [anonymous, connectTestApi(cluster.address, { member })]) {
    const denied = { code: "PERMISSION_DENIED" };
    await expect(backups.createBackup({ backupKey })).rejects.toMatchObject(denied);
    await expect(backups.addBackupKey({ backupKey })).rejects.toMatchObject(denied);
  }
  await cluster.api().backups.addBackupKey({ backupKey });
  expect((await anonymous.backups.createBackup({ backupKey: "" })).files).not.toEqual([]);
  await expect(cluster.api().backups.addBackupKey({ backupKey: "text" })).rejects.toThrow("P-256");
});
