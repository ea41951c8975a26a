import { type Command, InvalidArgumentError, Option } from "commander";
import { isName } from "../../core/model/names.ts";
import type { MirrorConfig, MirroredPair, StoreConfig } from "../mirror/config.ts";
import { ENTRY_FORMATS, type EntryFormatName } from "../mirror/core/entry-formats.ts";
import {
  accessOf,
  type ConnectionOptions,
  parseHostPort,
  serversOf,
  serviceOf,
  withControlPlane,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";
import { withLogFlags } from "./programs/program-flags.ts";
import { type Programs, runProgram } from "./programs/programs.ts";
import type { Verdict } from "./verdict.ts";

interface MirrorOptions extends ConnectionOptions {
  readonly to: Servers;
  readonly only?: "to" | "from";
  readonly name?: string;
  readonly remove?: boolean;
  readonly format?: EntryFormatName;
  readonly toCa?: string;
  readonly toCert?: string;
  readonly toKey?: string;
  readonly toServerName?: string;
  readonly toUser?: string;
  readonly toPasswordFile?: string;
  readonly logFormat?: MirrorConfig["logFormat"];
}

interface Servers {
  readonly servers: readonly string[];
  readonly isTls: boolean;
}

/** `weir mirror etcd|zookeeper SERVICE=FOLDER...`: for teams that move to Weir one service at a time. */
export function defineMirror(
  mirror: Command,
  context: CliContext,
  verdict: Verdict,
  programs: Programs,
): void {
  const run = (kind: StoreConfig["kind"]) => (pairs: readonly string[], options: MirrorOptions) =>
    runProgram(context, verdict, async () =>
      programs.mirror(configOf(context, kind, pairs, options)),
    );
  withMirrorFlags(mirror.command("etcd"), "127.0.0.1:2379")
    .description("with the keys that grpc-go's resolver for etcd reads")
    .argument("<service=prefix...>", "orders=shop: the keys shop/... are instances of orders")
    .option("--to-ca <file>", "CA of etcd's certificate (PEM), or `system`")
    .option("--to-cert <file>", "client certificate for etcd")
    .option("--to-key <file>", "private key of that certificate")
    .option("--to-server-name <name>", "name in etcd's certificate, if it differs from its address")
    .option("--to-user <name>", "log in to etcd as this user, with --to-password-file")
    .option("--to-password-file <file>", "password of that user")
    .action(run("etcd"));
  withMirrorFlags(mirror.command("zookeeper"), "127.0.0.1:2181")
    .description("with the nodes of Apache Curator's discovery, or of Finagle's serversets")
    .argument("<service=path...>", "orders=/services/shop: its nodes are instances of orders")
    .addOption(
      new Option("--format <name>", "curator, or serverset for Finagle")
        .choices(["curator", "serverset"])
        .default("curator"),
    )
    .action(run("zookeeper"));
}

function withMirrorFlags(command: Command, address: string): Command {
  return withLogFlags(withControlPlane(command))
    .addOption(
      new Option("--to <urls>", "the other registry's servers, separated by commas")
        .argParser(parseServers)
        .default(parseServers(address), address),
    )
    .addOption(
      new Option("--only <direction>", "write only to the other registry, or only from it").choices(
        ["to", "from"],
      ),
    )
    .option(
      "--name <name>",
      "tells this mirror from those of other meshes or registries",
      parseName,
    )
    .option("--remove", "remove what mirrors wrote on both sides, and end");
}

function configOf(
  context: CliContext,
  kind: StoreConfig["kind"],
  pairs: readonly string[],
  options: MirrorOptions,
): MirrorConfig {
  const { to, only, name, remove, format, logFormat = "auto" } = options;
  return {
    servers: serversOf(context, options),
    access: accessOf(context, options),
    store: { kind, servers: to.servers, tls: tlsOf(options), user: userOf(options) },
    pairs: pairs.map((text) => pairOf(context, kind, options, text)),
    format: ENTRY_FORMATS[format ?? "grpc-go"],
    direction: only ?? "both",
    isRemoval: remove === true,
    registry: name ?? kind,
    mesh: name ?? "",
    logFormat,
  };
}

function pairOf(
  context: CliContext,
  kind: StoreConfig["kind"],
  options: MirrorOptions,
  text: string,
): MirroredPair {
  const equals = text.indexOf("=");
  const path = text.slice(equals + 1).replace(/\/+$/, "");
  if (equals < 1 || path === "") throw new UsageError(`"${text}": write SERVICE=FOLDER`);
  if (kind === "zookeeper" && !path.startsWith("/"))
    throw new UsageError(`"${text}": a path of ZooKeeper begins with /`);
  const named = serviceOf(context, options, text.slice(0, equals));
  if (isName(named.namespace) && isName(named.service)) return { ...named, path };
  throw new UsageError(`"${text}" names no service of Weir: use a-z, 0-9 and -`);
}

function tlsOf({ to, toCa, toCert, toKey, toServerName }: MirrorOptions): StoreConfig["tls"] {
  const ca = toCa ?? (to.isTls ? "system" : undefined);
  return { ca, cert: toCert, key: toKey, serverName: toServerName };
}

function userOf({ toUser, toPasswordFile }: MirrorOptions): StoreConfig["user"] {
  if (toUser === undefined && toPasswordFile === undefined) return undefined;
  if (toUser === undefined || toPasswordFile === undefined)
    throw new UsageError("a user of etcd needs both --to-user and --to-password-file");
  return { name: toUser, passwordFile: toPasswordFile };
}

/** `http://a:2379,http://b:2379`, with or without the scheme. */
function parseServers(text: string): Servers {
  const urls = text.split(",").map((url) => url.trim());
  const servers = urls.map((url) =>
    parseHostPort(url.replace(/^https?:\/\//, "").replace(/\/$/, "")),
  );
  return { servers, isTls: urls.some((url) => url.startsWith("https:")) };
}

function parseName(text: string): string {
  if (isName(text)) return text;
  throw new InvalidArgumentError("Use a-z, 0-9 and -.");
}
