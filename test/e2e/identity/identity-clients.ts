import { waitUntil } from "../../support/harness/wait-until.ts";
import type { GrpcCaller, GrpcReport } from "../harness/grpc-caller.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startWorkloadClients } from "./workload-clients.ts";
import { startWorkloadMesh } from "./workload-mesh.ts";

const CALLS = 20;

/** Allows for gRPC libraries, which reload certificate files every 5 s and back off between connection attempts. */
const PATIENCE_MS = 40_000;

const WRONG_SERVERS = [
  ["impostor", /SANs|subject alternative|unexpected ID|fail_verify_san/],
  ["stranger", /unknown authority|CERTIFICATE_VERIFY_FAILED|local issuer|fail_verify_error/],
] as const;

/** Checks that third-party clients, using certificates from an agent, accept only the expected server identity. */
export function runIdentityClients(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const mesh = await startWorkloadMesh(stage);
    const { start, envoyFailures } = await startWorkloadClients(stage, mesh);
    const names = ["go-spiffe", "envoy", "go", "python", "node"].filter((name) =>
      scale.xds.clients.includes(name.replace("-spiffe", "")),
    );
    const judge = new Judge(stage);
    const running: GrpcCaller[] = [];
    for (const name of names) {
      const client = await start(name, "echo");
      running.push(client);
      await judge.accepts(client, "at the right server");
      for (const [wrong, why] of WRONG_SERVERS) {
        const explain = name === "envoy" ? () => envoyFailures(wrong) : undefined;
        await judge.refuses(await start(name, wrong), why, explain);
      }
    }
    // The program did not ask for xDS credentials, so it sends plaintext.
    await judge.refuses(await start("python", "echo", false), /has no identity/);
    await judge.accepts(await start("envoy", "backend"), "at an HTTPS backend");
    await judge.accepts(await start("envoy", "mixed"), "at marked and unmarked endpoints", 2);
    await mesh.replaceRoot();
    for (const client of running) await judge.accepts(client, "after the former root has ended");
    const { failed, shortfalls } = judge;
    const wronglyAllowed = judge.wronglyAllowed + mesh.wrongRequests();
    if (wronglyAllowed > 0) shortfalls.push(`${wronglyAllowed} requests were wrongly allowed`);
    const figures = { clients: names.length, failed, wrongly_allowed: wronglyAllowed };
    return buildRunOutcome("identity-clients", figures, shortfalls);
  });
}

class Judge {
  readonly shortfalls: string[] = [];
  failed = 0;
  wronglyAllowed = 0;
  readonly #stage: Stage;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async accepts(client: GrpcCaller, where: string, instanceCount = 1): Promise<void> {
    const isRight = ({ answered, failures }: GrpcReport): boolean =>
      Object.keys(answered).length === instanceCount && failures.length === 0;
    const isUp = async (): Promise<boolean> => isRight(await client.equal(CALLS));
    await waitUntil("it is connected", isUp, { timeoutMs: PATIENCE_MS }).catch(String);
    const report = await client.equal(5 * CALLS);
    this.failed += report.failures.length;
    const line = `${client.name} ${where}: ${JSON.stringify(report.answered)} ${report.failures[0] ?? ""}`;
    this.#stage.note(line);
    if (!isRight(report)) this.shortfalls.push(line);
  }

  /** Checks that all calls fail with an error that matches `why`. Any other error would prove nothing. */
  async refuses(client: GrpcCaller, why: RegExp, explain?: () => Promise<string[]>): Promise<void> {
    const { failures } = await client.equal(CALLS);
    this.wronglyAllowed += CALLS - failures.length;
    const reason = ((await explain?.()) ?? failures).find((line) => why.test(line));
    this.#stage.note(`${client.name} fails: ${reason?.slice(0, 300)}`);
    if (reason === undefined)
      this.shortfalls.push(`${client.name} fails otherwise: ${failures[0]}`);
    client.stop();
  }
}
