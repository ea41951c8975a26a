import { type Command, Option } from "commander";
import type { GetAuthorityResponse, RootView } from "../../../gen/weir/v1/identity.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";
import { addCaOptions, type CaOptions, readCaSettings } from "./ca-options.ts";

const STEPS = ["issuers", "finish", "compromised"] as const;

/** The replica may first have to start its signing thread, and a call that times out still takes effect. */
const ROTATE_TIMEOUT_MS = 30_000;

type RotateOptions = ConnectionOptions &
  CaOptions & { readonly [Step in (typeof STEPS)[number]]?: boolean } & {
    readonly stateDir?: string;
  };

const DONE: Readonly<Record<string, string>> = {
  root: "the root is replaced; members renew now, and the former root is trusted until its certificates have expired",
  issuers: "the issuers are replaced; members renew now",
  finish: "the former root is not trusted any more",
  compromised:
    "the root is replaced, and all tokens and certificates are void; run `weir init` on a replica's machine for an operator's identity, and let all agents join again",
};

export function defineCa(command: Command, context: CliContext): void {
  addClientOptions(
    command
      .command("status")
      .description("show the root certificates and which replicas have them"),
  ).action(async (options: ConnectionOptions) => {
    const status = await withApi(context, options, (api) => api.identity.getAuthority({}));
    if (options.output === "json") printJson(context, asJson(status));
    else
      context.terminal.out(
        statusLines(status)
          .map((line) => `${printable(line)}\n`)
          .join(""),
      );
  });
  const only = (step: string, text: string) =>
    new Option(`--${step}`, text).conflicts(STEPS.filter((other) => other !== step));
  addClientOptions(
    addCaOptions(
      command
        .command("rotate")
        .description("replace the root certificate without interrupting traffic"),
    ),
  )
    .addOption(
      only(
        "issuers",
        "replace the intermediate CAs and the certificates that they issued, but keep the root certificate",
      ),
    )
    .addOption(
      only("finish", "finish a rotation now, and stop trusting the previous root certificate"),
    )
    .addOption(
      only(
        "compromised",
        "revoke the previous root certificate immediately; all agents must join again",
      ),
    )
    .option(
      "--state-dir <dir>",
      "rotate offline in the state directory of a stopped replica, after the root certificate has expired",
    )
    .action((options: RotateOptions) => rotate(context, options));
}

async function rotate(context: CliContext, options: RotateOptions): Promise<void> {
  const step = STEPS.find((one) => options[one] === true) ?? "root";
  const { own, leafLifeMs } = await readCaSettings(context, options);
  let notes: readonly string[];
  if (options.stateDir === undefined) {
    const certificateTtlSeconds = (leafLifeMs ?? 0) / 1_000;
    const request = { step, caCert: own?.cert ?? "", caKey: own?.key ?? "", certificateTtlSeconds };
    ({ notes } = await withApi(context, options, (api) =>
      api.identity.rotate(request, ROTATE_TIMEOUT_MS),
    ));
  } else {
    const local = await context.localIdentity();
    notes = await local.rotate(options.stateDir, { step, own, leafLifeMs });
  }
  if (options.output === "json") return printJson(context, { step, notes });
  // The "finish" step returns notes only if the rotation is incomplete. Omit the success message in that case.
  const lines = step === "finish" && notes.length > 0 ? notes : [DONE[step] ?? "", ...notes];
  context.terminal.out(lines.map((line) => `${printable(line)}\n`).join(""));
}

function asJson({
  trust,
  certificateTtlSeconds,
  roots,
  replicas,
  problem,
}: GetAuthorityResponse): object {
  const { trustDomain, mode, revoked } = trust ?? {};
  return { trustDomain, mode, certificateTtlSeconds, roots, replicas, revoked, problem };
}

function statusLines({
  trust,
  certificateTtlSeconds,
  roots,
  replicas,
  problem,
}: GetAuthorityResponse): string[] {
  const revoked = trust?.revoked ?? [];
  return [
    `trust domain   ${trust?.trustDomain}, ${trust?.mode}`,
    `certificates   live ${formatDuration(certificateTtlSeconds * 1_000)}`,
    ...roots.toReversed().map((root) => `root           ${root.pin.slice(0, 12)} ${stateOf(root)}`),
    ...replicas.map(({ replicaId, holder }) => `replica        ${replicaId}, holder ${holder}`),
    ...(revoked.length === 0 ? [] : [`revoked        ${revoked.join(", ")}`]),
    ...(problem === "" ? [] : [`problem        ${problem}`]),
  ];
}

function stateOf({ state, own, expireTime, stateEndTime }: RootView): string {
  const end = (stateEndTime ?? expireTime)?.toISOString().replace(/\.\d+Z$/, "Z");
  if (state === "active") return `is active${own ? ", your own" : ""}, and expires at ${end}`;
  return state === "trusted"
    ? `is trusted until ${end}`
    : `is retired; its holders may renew until ${end}`;
}
