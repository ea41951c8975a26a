import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { signCertificate } from "../../../src/apps/control-plane/identity/io/certificates/x509-signer.ts";
import { generatePrivateKey, publicKeyOf } from "../../../src/identity/tls/keys.ts";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";

const RUNBOOKS = markedCodeBlocksIn("docs/tasks/security.md", "runbook");

/** Runs the commands of docs/tasks/security.md in one folder, with paths and addresses replaced by local ones. */
class RunbookRunner {
  readonly cwd = scratchFolder();
  readonly #nats: string;
  readonly #address: string;
  #token = "";
  /** The last server or agent that was started. */
  program: WeirProcess | undefined;

  constructor(nats: string, address: string) {
    this.#nats = nats;
    this.#address = address;
  }

  /** Runs the named runbook, and returns its output. @param machine the replica on whose machine the commands run */
  async follow(name: string, machine = "cp-1"): Promise<string> {
    const lines = (RUNBOOKS.get(name) ?? "missing").trim().split("\n");
    let said = "";
    for (const line of lines) said += await this.run(line, machine);
    return said;
  }

  async run(line: string, machine = "cp-1"): Promise<string> {
    const env = line.startsWith("WEIR_JOIN=TOKEN ") ? { WEIR_JOIN: this.#token } : {};
    const [, ...args] = line
      .replace(/^WEIR_JOIN=TOKEN | +#.*/g, "")
      .replace("nats://10.0.0.1:4222", this.#nats)
      .replace("/var/lib/weir", machine)
      .replace(" /backup", " backup")
      .replace("/safe/operator", ".weir/identity")
      .split(" ");
    if (args[0] === "server" || args[0] === "agent") return this.#serve(args, env, machine);
    // Retry, because a new replica may not have reached NATS yet. `check` and `backup` exit with 1 to report findings.
    const weir = await waitUntil(line, async () => {
      const one = this.#start(args, env);
      const code = await one.exited;
      if (code !== 0 && !(code === 1 && /^(check|backup)$/.test(args[0] ?? "")))
        throw new Error(one.stderr);
      return one;
    });
    if (weir.stdout.startsWith("weir-")) this.#token = weir.stdout.trim();
    return weir.stdout + weir.stderr;
  }

  async #serve(args: string[], env: NodeJS.ProcessEnv, machine: string): Promise<string> {
    const isFirst = args[0] === "server" && machine === "cp-1";
    const listen = isFirst ? this.#address : "127.0.0.1:0";
    this.program = this.#start([...args, "--listen", listen, "--admin", "127.0.0.1:0"], env);
    await this.program.line(/127\.0\.0\.1/);
    return "";
  }

  #start(args: string[], env: NodeJS.ProcessEnv): WeirProcess {
    const weir = new WeirProcess(args, {
      cwd: this.cwd,
      env: { ...env, WEIR_SERVER: this.#address },
    });
    onTestFinished(async () => void (await weir.end()));
    return weir;
  }
}

async function writeCa(folder: string): Promise<void> {
  const key = generatePrivateKey();
  const cert = await signCertificate({
    type: "root",
    trustDomain: "weir",
    commonName: "company",
    publicKey: publicKeyOf(key),
    by: { cert: "", key },
    notBeforeMs: Date.now() - 60_000,
    notAfterMs: Date.now() + 1e10,
  });
  writeFileSync(join(folder, "mesh-ca.pem"), cert);
  writeFileSync(join(folder, "mesh-ca.key"), key);
}

test("the commands of every security runbook work as documented", async () => {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  onTestFinished(() => nats.stop());
  const site = new RunbookRunner(nats.url, `127.0.0.1:${await freePort()}`);
  const server = "weir server --state-dir /var/lib/weir --nats nats://10.0.0.1:4222 --replica-id";
  await site.run("weir init --state-dir /var/lib/weir");
  await site.run(`${server} cp-1`);
  const first = site.program;
  await site.run("weir token create --role operator --name ann");
  await site.run("WEIR_JOIN=TOKEN weir join --identity ann");
  await site.run("weir token create --role reader --name hers --bearer --identity ann");
  await site.run("weir backup /backup/last-night");
  expect(await site.follow("holder")).toMatch(/would be revoked.*is revoked.*reader hers/s);

  await first?.end();
  rmSync(join(site.cwd, "cp-1"), { recursive: true });
  expect(await site.follow("restore")).toMatch(/accepts the following.*operator\/ann/s);
  const isGone = async () => !/ann|hers/.test(await site.run("weir token list"));
  await waitUntil("the revocation holds", isGone);

  await site.run("weir token create --role replica");
  await site.run(`WEIR_JOIN=TOKEN ${server} cp-2`, "cp-2");
  await site.program?.end();
  rmSync(join(site.cwd, "cp-2"), { recursive: true });
  expect(await site.follow("replica", "cp-2")).toContain("replica/cp-2 is revoked");
  expect(await site.follow("clock")).toContain("cp-1");
  await site.follow("folder");
  expect(await site.run("weir holders")).toContain("service/default/billing");
  await site.program?.end();

  expect(await site.follow("theft")).toContain("cp-1 has a new replica-key.pem");
  await writeCa(site.cwd);
  expect(await site.follow("own-ca")).toContain("is active, your own");
  expect(RUNBOOKS.size).toBe(7);
}, 600_000);
