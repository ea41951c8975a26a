import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { runCommand } from "../../../support/programs/run-command.ts";
import type { GroupNode, NodeGroup } from "../node/node-group.ts";
import { type Site, STEP_TIMEOUT_MS } from "./site.ts";
import type { Arrival } from "./vault.ts";
import {
  ARRIVALS_FILE,
  HOOK_WAY,
  VAULT_NAMESPACE,
  VAULT_NODE,
  VAULT_NODE_PORT,
  type Visitor,
  vaultManifests,
} from "./vault-manifests.ts";
import type { Attempt } from "./visitor.ts";

const FRIEND_ID = `spiffe://weir/ns/${VAULT_NAMESPACE}/svc/friend`;

const FORGED_ID = `spiffe://weir/ns/${VAULT_NAMESPACE}/svc/admin`;

const CLIENTS: readonly Attempt["client"][] = ["proxy", "tunnel", "direct"];

/** A pod, or a process on the service's own node. */
type Caller = Visitor | "node";

export interface WaysOutcome {
  /** The ways that were tried while the service was restricted, as `SITUATION/CALLER/CLIENT/TARGET`. */
  readonly ways: readonly string[];
  /** Those by which a refused caller reached the application. */
  readonly bypassed: readonly string[];
  readonly problems: readonly string[];
}

export async function tryWaysIn(group: NodeGroup, site: Site): Promise<WaysOutcome> {
  const vault = await Vault.deploy(group);
  const problems: string[] = [];
  const access = (spec: object) =>
    site.applyResource({ kind: "Access", namespace: VAULT_NAMESPACE, name: "vault", spec });
  const refused: readonly Caller[] = ["stranger", "outsider", "node"];

  // A refusal proves something only if the same way leads in while plain callers are wanted.
  await access({ mode: "permissive" });
  await waitUntil(
    "every way leads into the permissive service",
    async () => {
      const failed = [...(await vault.visit("permissive", refused))].filter(
        ([, is]) => is !== "200",
      );
      if (failed.length > 0) throw new Error(failed.join("; "));
      return true;
    },
    { timeoutMs: STEP_TIMEOUT_MS / 5 },
  );

  await access({ allow: [{ callers: ["friend"] }] });
  const ways = new Set<string>();
  const tryAll = async (situation: string, callers: readonly Caller[]): Promise<void> => {
    for (const way of (await vault.visit(situation, callers)).keys()) ways.add(way);
  };
  const expectFriend = async (situation: string): Promise<void> => {
    if (!(await vault.admitsFriend(situation)))
      problems.push(`the permitted caller was refused (${situation})`);
  };
  const restartAgent = async (situation: string): Promise<void> => {
    vault.killAgent();
    await waitUntil(
      "the agent is back",
      async () => {
        await tryAll(situation, refused);
        return vault.admitsFriend(situation);
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
  };
  await tryAll("strict", refused);
  await expectFriend("strict");
  problems.push(...(await vault.checkHookIsClosed()));
  await restartAgent("restart");

  await vault.withoutControlPlane(async () => {
    await tryAll("outage", refused);
    const first = await vault.visit("outage", ["latecomer"]);
    for (const way of first.keys()) ways.add(way);
    const undecided = first.get("outage/latecomer/proxy/second-service");
    if (undecided !== "503") problems.push(`a name that nothing has decided got ${undecided}`);
    await expectFriend("outage");
    await restartAgent("restart-in-outage");
  });

  if (vault.arrivals().some(({ way }) => way === HOOK_WAY))
    problems.push("another pod has run the application's preStop hook");
  await vault.remove();
  const arrivals = vault.arrivals();
  if (!arrivals.some(({ way }) => way === HOOK_WAY))
    problems.push("the kubelet could not run the application's preStop hook");
  if (arrivals.some(({ caller }) => caller === FORGED_ID))
    problems.push("the application has seen a forged x-weir-caller");
  const bypassed = [...ways].filter((one) => arrivals.some(({ way }) => way === one));
  return { ways: [...ways], bypassed, problems };
}

class Vault {
  readonly #group: NodeGroup;
  /** The `host:port` of each target. */
  #addresses: Record<string, string> = {};
  #podIp = "";

  private constructor(group: NodeGroup) {
    this.#group = group;
  }

  static async deploy(group: NodeGroup): Promise<Vault> {
    const vault = new Vault(group);
    await group.cluster.apply(vaultManifests());
    await vault.#kubectl(
      "wait",
      "--for=condition=Ready",
      "pods",
      "--all",
      `--timeout=${STEP_TIMEOUT_MS}ms`,
    );
    const get = (what: string, path: string) =>
      vault.#kubectl("get", what, `-o=jsonpath={${path}}`);
    vault.#podIp = await get("pod/vault", ".status.podIP");
    vault.#addresses = {
      "cluster-ip": `${await get("service/vault", ".spec.clusterIP")}:8080`,
      "pod-ip": `${vault.#podIp}:8080`,
      "inbound-port": `${vault.#podIp}:45001`,
      // kube-proxy gives the connections of a NodePort an address of the node.
      "own-node-port": `${group.node(VAULT_NODE).network.ip}:${VAULT_NODE_PORT}`,
      "other-node-port": `${group.node("node-3").network.ip}:${VAULT_NODE_PORT}`,
    };
    return vault;
  }

  /** @returns the status or the error of each way */
  async visit(situation: string, callers: readonly Caller[]): Promise<Map<string, string>> {
    const names = {
      service: "vault:8080",
      "second-service": "second:8080",
      "headless-service": "headless:8080",
      "external-name": "alias:8080",
    };
    const visits = callers.map(async (caller) => {
      const hasAgent = caller !== "outsider" && caller !== "node";
      const targets = Object.entries({ ...this.#addresses, ...(caller !== "node" && names) });
      const tries = (hasAgent ? CLIENTS : (["direct"] as const)).flatMap((client) =>
        targets.map(([target, host]) => {
          const way = `${situation}/${caller}/${client}/${target}`;
          return { way, client, url: `http://${host}/${way}` };
        }),
      );
      const outcomes = await this.#send(caller, tries);
      return tries.map(({ way }, i) => [way, outcomes[i] ?? ""] as const);
    });
    return new Map((await Promise.all(visits)).flat());
  }

  async admitsFriend(situation: string): Promise<boolean> {
    const way = `${situation}/friend`;
    const [status] = await this.#send("friend", [
      { client: "proxy", url: `http://vault:8080/${way}` },
    ]);
    return (
      status === "200" && this.arrivals().some((one) => one.way === way && one.caller === FRIEND_ID)
    );
  }

  /** @returns the problems */
  async checkHookIsClosed(): Promise<string[]> {
    const hook = { client: "direct", url: `http://${this.#podIp}:15003/app/app/preStop` } as const;
    const statuses = await Promise.all(
      (["stranger", "outsider"] as const).map((caller) => this.#send(caller, [hook])),
    );
    return statuses
      .flat()
      .filter((one) => one !== "403")
      .map((one) => `another pod got ${one} from the page of a hook`);
  }

  /** Makes the control plane silent for the pods of this operation. The other workloads keep it, because they are compared. */
  async withoutControlPlane(during: () => Promise<void>): Promise<void> {
    const ips = await this.#kubectl("get", "pods", "-o=jsonpath={.items[*].status.podIP}");
    const rule = `ip saddr { ${ips.split(" ").join(", ")} } tcp dport 7400 drop`;
    const nft = (command: string) =>
      Promise.all(this.#group.nodes.map((node) => runOn(node, ["nft", command])));
    await nft(
      `table inet outage { chain cut { type filter hook forward priority -10; ${rule}; }; }`,
    );
    await during();
    await nft("delete table inet outage");
  }

  killAgent(): void {
    process.kill(this.#group.node(VAULT_NODE).machine.pid("vault", "--config-text"), "SIGKILL");
  }

  arrivals(): Arrival[] {
    const file = join(this.#group.node(VAULT_NODE).machine.folder, ARRIVALS_FILE);
    const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Arrival);
  }

  async remove(): Promise<void> {
    await this.#kubectl("delete", "pods,services", "--all");
  }

  async #send(caller: Caller, tries: readonly Omit<Attempt, "forgedCaller">[]): Promise<string[]> {
    const attempts = JSON.stringify(tries.map((one) => ({ ...one, forgedCaller: FORGED_ID })));
    if (caller !== "node")
      return JSON.parse(
        await this.#kubectl(
          "exec",
          caller,
          "--container=app",
          "--",
          "node",
          "/opt/weir/visitor.ts",
          attempts,
        ),
      );
    const visitor = [process.execPath, join(import.meta.dirname, "visitor.ts"), attempts];
    return JSON.parse(await runOn(this.#group.node(VAULT_NODE), visitor));
  }

  #kubectl(...args: string[]): Promise<string> {
    return this.#group.cluster.kubectl([`--namespace=${VAULT_NAMESPACE}`, ...args]);
  }
}

/** Runs a command in a node's network. @returns stdout */
async function runOn({ network }: GroupNode, command: readonly string[]): Promise<string> {
  const [program = "", ...args] = [...network.within, ...command];
  return await runCommand(program, args);
}
