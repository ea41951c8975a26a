import { CAPTURE_PORT } from "../../../../routing/core/upstream-places.ts";
import type { HostPort } from "../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { listen } from "../../../../shared/listener/listen.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { tcpProber } from "../../../../shared/probe/tcp-prober.ts";
import { SerialQueue } from "../../../../shared/timing/serial-queue.ts";
import type { ConfigChange } from "../../runtime/change.ts";
import { runNetworkProgram } from "../../runtime/io/network-program.ts";
import {
  type CaptureOptions,
  type CaptureRules,
  captureRules,
  RULES_CHECK_PORT,
} from "../core/capture-rules.ts";

const PROOF_TIMEOUT_MS = 5_000;

/** The interval at which the agent verifies its nftables rules. A check costs one loopback connection. */
const CHECK_MS = 1_000;

const GONE =
  "the rules of --capture are gone, as after a reload of the firewall: the program's ports are open, and it may call itself. Run `weir capture` again";

const NO_PRIVILEGES =
  "this change needs other --capture rules, and the agent lacks the privileges to set them. Run `weir capture` with the new settings as root, and restart the agent";

/** Installs one proxy's nftables rules, replaces them on a reload, and restores them after a firewall flush. */
export class CaptureRuleManager {
  readonly #log: Log;
  #options: CaptureOptions | undefined;
  #rules: CaptureRules | undefined;
  /** Removes the nftables rules; `undefined` if `weir capture` installed them instead of this process. */
  #remove: (() => Promise<unknown>) | undefined;
  /** Serializes changes and checks, so that a check never restores rules that a reload is replacing. */
  readonly #work = new SerialQueue();
  #timer: NodeJS.Timeout | undefined;
  #isChecking = true;
  #isGone = false;
  #isStopped = false;

  constructor(log: Log) {
    this.#log = log;
  }

  /**
   * Replaces the rules atomically, and restores the previous ones if the change fails. The rules for removed upstreams and
   * instances stay until `drained` resolves, so that a draining instance is never exposed.
   * @throws MeshError
   */
  async prepare(
    wanted: CaptureOptions,
    change: ConfigChange,
    drained: () => Promise<void>,
  ): Promise<void> {
    const [former, formerRules, rules] = [this.#options, this.#rules, captureRules(wanted)];
    if (formerRules?.script === rules.script) return;
    change.onCommit(() => {
      this.#options = wanted;
    });
    if (former === undefined || formerRules === undefined) {
      await this.#work.run(() => this.#set(rules));
      return this.#checkLater();
    }
    if (this.#remove === undefined) throw new MeshError("INVALID_ARGUMENT", NO_PRIVILEGES);
    change.onRollback(() => this.#work.run(() => this.#set(formerRules)));
    const both = captureRules({
      ...wanted,
      upstreams: [...wanted.upstreams, ...former.upstreams],
      closedPorts: [...wanted.closedPorts, ...former.closedPorts],
    });
    await this.#work.run(() => this.#set(both));
    change.onRetire(async () => {
      await drained();
      if (this.#isChecking)
        await this.#work
          .run(() => this.#set(rules))
          .catch((err: unknown) =>
            this.#log.error({ err }, "the previous rules of --capture could not be removed"),
          );
    });
  }

  /** Whether the latest check has found the rules in force. */
  get isInForce(): boolean {
    return this.#rules !== undefined && !this.#isGone;
  }

  /** Stops checking and restoring the rules, without removing them. */
  stopChecking(): void {
    this.#isChecking = false;
    clearTimeout(this.#timer);
  }

  /** Removes the rules that this process has set. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.stopChecking();
    await this.#work.run(async () => this.#remove?.());
  }

  async #set(rules: CaptureRules): Promise<void> {
    this.#remove = await applyCaptureRules(rules);
    this.#rules = rules;
    if (this.#isStopped) await this.#remove?.();
  }

  #checkLater(): void {
    if (!this.#isChecking) return;
    const failed = (err: unknown): void => {
      if (!this.#isGone) this.#log.error({ err }, GONE);
      this.#isGone = true;
    };
    this.#timer = setTimeout(() => {
      void this.#work
        .run(() => this.#check())
        .catch(failed)
        .then(() => this.#checkLater());
    }, CHECK_MS);
  }

  async #check(): Promise<void> {
    const rules = this.#rules;
    if (rules === undefined) return;
    if (await isInForce(rules)) this.#isGone = false;
    else if (this.#isChecking && !this.#isGone) {
      await this.#set(rules);
      this.#log.warn({}, "the rules of --capture were removed, and are set again");
    }
  }
}

/**
 * Installs the rules, unless `weir capture` has already installed them for an unprivileged agent.
 * @returns a function that removes the rules unless a newer agent replaced them; `undefined` if this process installed
 * none
 * @throws MeshError
 */
export async function applyCaptureRules(
  rules: CaptureRules,
): Promise<(() => Promise<unknown>) | undefined> {
  let why = "the rules have no effect";
  const output = await nft(["--echo", "--handle", "--file", "-"], rules.script).catch(
    (error: Error) => {
      why = error.message;
      return "";
    },
  );
  if (!(await isInForce(rules))) {
    throw new MeshError(
      "INVALID_ARGUMENT",
      `--capture cannot set its rules: ${why}. It needs Linux, the package nftables and NET_ADMIN. Or run \`weir capture\` with the same settings as root, before the agent`,
    );
  }
  const handle = [...output.matchAll(/^add table inet \S+ # handle (\d+)/gm)].at(-1)?.[1];
  // The deletion fails if a newer agent has replaced the table.
  return handle
    ? () => nft(["delete", "table", "inet", "handle", handle]).catch(() => "")
    : undefined;
}

function nft(args: readonly string[], input?: string): Promise<string> {
  return runNetworkProgram("nft", args, input, (why) => why);
}

async function isInForce({ proofAddress: host }: CaptureRules): Promise<boolean> {
  const port = { name: "--capture", flag: "another program's settings", takeOver: true };
  const proof = await listen(`${host}:${CAPTURE_PORT}`, port, (socket) => socket.destroy());
  const ok = await acceptsTcpConnections({ host, port: RULES_CHECK_PORT });
  await proof.stop();
  return ok;
}

export async function acceptsTcpConnections(address: HostPort): Promise<boolean> {
  const target = { kind: "tcp", ...address } as const;
  return (await tcpProber.probe(target, PROOF_TIMEOUT_MS, new AbortController().signal)).ok;
}
