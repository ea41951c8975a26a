import { isIP } from "node:net";
import type { PortBlocker } from "../../../../proxy/direct-access.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { podRules } from "../../closed-ports/core/pod-rules.ts";
import type { PortRules } from "../../closed-ports/core/port-rules.ts";
import { isProven } from "../../closed-ports/io/rule-proof.ts";
import { runNetworkProgram } from "../../runtime/io/network-program.ts";
import type { SidecarConfig } from "../config.ts";

/** Runs in the pod's init container, the only one that may change the rules. @throws MeshError */
export async function installRedirects(config: SidecarConfig): Promise<void> {
  const rules = rulesOf(config);
  if (rules === undefined) return;
  const explain = (why: string): string =>
    `the pod's ports cannot be redirected to its agent (${why}). That needs NET_ADMIN, and nftables in the node's kernel. To run without it, set the annotation weir.mesh/direct-access to open or firewalled`;
  await runNetworkProgram("nft", ["--file", "-"], rules.script, explain);
}

/** Returns a blocker that only verifies the init container's rules. */
export function redirectVerifier(config: SidecarConfig): PortBlocker | undefined {
  const proofAddress = rulesOf(config)?.proofAddress;
  if (proofAddress === undefined) return undefined;
  const isCovered = (port: number): boolean => config.redirects.some((one) => one.port === port);
  return {
    async block(wanted) {
      const covered = wanted.filter(({ instance }) =>
        instance.ports.every(({ port }) => isCovered(port)),
      );
      const isClosed = covered.length > 0 && (await isProven(proofAddress));
      return new Set(isClosed ? covered.map(({ key }) => key) : []);
    },
  };
}

function rulesOf({ sidecar: { host }, redirects }: SidecarConfig): PortRules | undefined {
  if (redirects.length === 0) return undefined;
  if (isIP(host) === 0)
    throw new MeshError("INVALID_ARGUMENT", "sidecar.host must be the IP address of the pod");
  return podRules(host, redirects);
}
