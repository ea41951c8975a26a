import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { findNatsServer } from "../../support/nats/nats-server.ts";
import { MAIN } from "../../support/programs/weir-process.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

const NODE = { "/usr/local/bin/node": process.execPath };

/** Stands for an image. Every container also has this machine's `/usr`, read-only. */
export interface Image {
  readonly entrypoint: readonly string[];
  /** For a container with neither `command` nor `args`. */
  readonly cmd?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Files and folders of this machine, by their paths in the container. */
  readonly files: Readonly<Record<string, string>>;
  /** Default: root. */
  readonly user?: number;
}

/** The path of the NATS server that the chart ships. */
export function natsProgram(): string {
  const path = findNatsServer();
  if (path === undefined) throw new Error("install nats-server: node scripts/setup.mjs --test");
  return path;
}

/** An image of one executable. */
export function programImage(path: string): Image {
  const inside = `/usr/local/bin/${basename(path)}`;
  return { entrypoint: [inside], files: { [inside]: path } };
}

/** An image that runs a script of this repository with Node; the script may import any other file of it. */
export function scriptImage(url: URL): Image {
  const script = join("/repository", fileURLToPath(url).slice(ROOT.length));
  return { entrypoint: ["node", script], files: { ...NODE, "/repository": ROOT }, user: 1000 };
}

/** `weir`, laid out as the Dockerfile does it, and `nats`. */
export function builtInImages(folder: string): Record<string, Image> {
  const main = "/opt/weir/dist/apps/cli/main.js";
  const command = join(folder, "weir-command");
  writeFileSync(command, `#!/bin/sh\nexec node ${main} "$@"\n`, { mode: 0o755 });
  return {
    nats: programImage(natsProgram()),
    weir: {
      entrypoint: ["node", "--disable-sigusr1", main],
      cmd: ["server"],
      env: { NODE_ENV: "production", WEIR_STATE_DIR: "/var/lib/weir" },
      user: 1000,
      files: {
        ...NODE,
        "/usr/local/bin/weir": command,
        "/opt/weir/dist": join(MAIN, "../../.."),
        "/opt/weir/node_modules": join(ROOT, "node_modules"),
        "/opt/weir/package.json": join(ROOT, "package.json"),
        "/opt/weir/health.mjs": join(ROOT, "packaging/container/health.mjs"),
      },
    },
  };
}
