import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import type { HostPort } from "../../../../core/model/host-port.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { CAPTURE_PORT } from "../../../../core/routing/upstream-places.ts";
import { listen } from "../../../../io/listener/listen.ts";
import { tcpProber } from "../../../../io/probe/tcp-prober.ts";
import type { Log } from "../../../../ports/log.ts";
import { type CaptureRules, PROOF_PORT } from "../core/capture-rules.ts";

/** Not on the path of ordinary users. */
const NFT = "/usr/sbin/nft";

const PROOF_TIMEOUT_MS = 5_000;

/** A check is one connection on loopback. */
const CHECK_MS = 1_000;

const GONE =
  "the rules of --capture are gone, as after a reload of the firewall: the program's ports are open, and it may call itself. Run `weir capture` again";

/**
 * Sets the rules, and sets them again when a firewall has flushed them.
 * @returns ends that, and removes them @throws MeshError
 */
export async function keepCaptured(rules: CaptureRules, log: Log): Promise<() => void> {
  let release = await capture(rules);
  let timer: NodeJS.Timeout | undefined;
  let [isStopped, isGone] = [false, false];
  const check = async (): Promise<void> => {
    if (!(await isInForce(rules)) && !isStopped && !isGone) {
      release = await capture(rules);
      log.warn({}, "the rules of --capture were removed, and are set again");
      if (isStopped) release();
    }
    isGone &&= !(await isInForce(rules));
  };
  const failed = (err: unknown): void => {
    if (!isGone) log.error({ err }, GONE);
    isGone = true;
  };
  const later = (): void => {
    if (!isStopped) timer = setTimeout(() => void check().catch(failed).then(later), CHECK_MS);
  };
  later();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    release();
  };
}

/**
 * Sets the rules, unless `weir capture` has done so for an agent without privileges.
 * @returns removes what this process has set, unless a successor has replaced it @throws MeshError
 */
export async function capture(rules: CaptureRules): Promise<() => void> {
  const { output, problem } = nft(["--echo", "--handle", "--file", "-"], rules.script);
  if (!(await isInForce(rules))) {
    const why = problem ?? "the rules have no effect";
    throw new MeshError(
      "INVALID_ARGUMENT",
      `--capture cannot set its rules: ${why}. It needs Linux, the package nftables and NET_ADMIN. Or run \`weir capture\` with the same settings as root, before the agent`,
    );
  }
  const handle = [...output.matchAll(/^add table inet \S+ # handle (\d+)/gm)].at(-1)?.[1];
  return () => void (handle && nft(["delete", "table", "inet", "handle", handle]));
}

function nft(args: readonly string[], input = ""): { output: string; problem: string | undefined } {
  const program = existsSync(NFT) ? NFT : "nft";
  const { status, stdout, stderr, error } = spawnSync(program, args, { input, encoding: "utf8" });
  const problem = stderr ? `nft says ${stderr.trim().split("\n")[0]}` : error?.message;
  return status === 0 ? { output: stdout, problem: undefined } : { output: "", problem };
}

async function isInForce({ proofAddress: host }: CaptureRules): Promise<boolean> {
  const port = { name: "--capture", flag: "another program's settings", takeOver: true };
  const proof = await listen(`${host}:${CAPTURE_PORT}`, port, (socket) => socket.destroy());
  const ok = await accepts({ host, port: PROOF_PORT });
  await proof.stop();
  return ok;
}

export async function accepts(address: HostPort): Promise<boolean> {
  const target = { kind: "tcp", ...address } as const;
  return (await tcpProber.probe(target, PROOF_TIMEOUT_MS, new AbortController().signal)).ok;
}

/** With most network plugins, the kubelet's probes come from there. */
export function defaultGateways(): string[] {
  const routes = readFileSync("/proc/net/route", "utf8").matchAll(/^\S+\t0{8}\t(?!0{8})(\w{8})/gm);
  return Array.from(routes, ([, hex = ""]) => Buffer.from(hex, "hex").reverse().join("."));
}
