import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

const NODE = { "/usr/local/bin/node": process.execPath };

/** A fake container image. Every container also mounts this machine's `/usr` read-only. */
export interface FakeImage {
  readonly entrypoint: readonly string[];
  /** The default arguments, used if the container has neither `command` nor `args`. */
  readonly cmd?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Files and folders of this machine, by their paths in the container. */
  readonly files: Readonly<Record<string, string>>;
  /** The user id. Default: root. */
  readonly user?: number;
}

/** The path of the NATS server that the chart ships. */
export function natsServerPath(): string {
  const path = findNatsServer();
  if (path === undefined) throw new Error("install nats-server: node scripts/setup.mjs --test");
  return path;
}

/** Returns an image that contains a single executable. */
export function programImage(path: string): FakeImage {
  const inside = `/usr/local/bin/${basename(path)}`;
  return { entrypoint: [inside], files: { [inside]: path } };
}

/** Returns an image that runs a script with Node. The script may import any file of this repository. */
export function scriptImage(url: URL): FakeImage {
  const script = join("/repository", fileURLToPath(url).slice(ROOT.length));
  return { entrypoint: ["node", script], files: { ...NODE, "/repository": ROOT }, user: 1000 };
}

/** Returns the `nats` image and the `weir` image, which has the same layout as the Dockerfile's. */
export function builtInImages(folder: string): Record<string, FakeImage> {
  const main = "/opt/weir/dist/apps/cli/main.js";
  const command = join(folder, "weir-command");
  writeFileSync(command, `#!/bin/sh\nexec node ${main} "$@"\n`, { mode: 0o755 });
  return {
    nats: programImage(natsServerPath()),
    weir: {
      entrypoint: ["node", "--disable-sigusr1", main],
      cmd: ["server"],
      env: { NODE_ENV: "production", WEIR_STATE_DIR: "/var/lib/weir" },
      user: 1000,
      files: {
        ...NODE,
        "/usr/local/bin/weir": command,
        "/opt/weir/dist": join(WEIR_BUNDLE_PATH, "../../.."),
        "/opt/weir/node_modules": join(ROOT, "node_modules"),
        "/opt/weir/package.json": join(ROOT, "package.json"),
        "/opt/weir/health.mjs": join(ROOT, "packaging/container/health.mjs"),
      },
    },
  };
}
