import { NO_IDENTITY } from "../../../core/identity/trust.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { CheckProbe } from "../../../ports/check-probe.ts";
import type { MeshIdentity } from "../../../ports/mesh-identity.ts";
import type { ServerCheck } from "../../../ports/server-check.ts";
import { DEFAULT_AGENT } from "../ask-agent.ts";
import { DEFAULT_SERVER } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { gather } from "./gather.ts";
import { judge } from "./rule.ts";
import { ALL_RULES } from "./rules.ts";

/** `weir check` for a server of this process, which shows the findings in its dashboard. */
export function ownCheck(
  context: CliContext,
  { tokenFile }: { readonly tokenFile?: string | undefined },
): ServerCheck {
  return async (listened, isTls, member) => {
    // The CA of its certificate is known to its clients, not to the server.
    if (isTls && member === undefined) throw TLS;
    const address = listened.replace(/^(0\.0\.0\.0|\[::\])/, "127.0.0.1");
    const token = context.env["WEIR_TOKEN"] || undefined;
    const access = { tokenFile, token, member, identity: NO_IDENTITY };
    const facts = await gather(context, await probeOf(context, member), {
      target: {
        address,
        flags: address === DEFAULT_SERVER ? "" : ` --server ${address}`,
        usesTls: isTls,
        hasToken: tokenFile !== undefined || token !== undefined,
        trust: { caFile: undefined, serverName: undefined },
      },
      connect: () => context.connect(address, access),
      namespace: "",
      adminAddress: undefined,
      natsMonitors: [],
      agent: { address: DEFAULT_AGENT, isAsked: false },
    });
    return judge(ALL_RULES, facts).findings;
  };
}

/** The replica made its own certificate, and knows more of it than a probe would. */
async function probeOf(context: CliContext, member: MeshIdentity | undefined): Promise<CheckProbe> {
  const probe = await context.checkProbe();
  return member === undefined ? probe : { ...probe, certificate: async () => undefined };
}

const TLS = new MeshError(
  "UNIMPLEMENTED",
  "a server with TLS does not check itself: run weir check --ca CA_FILE",
);
