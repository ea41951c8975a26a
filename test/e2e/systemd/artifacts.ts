import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { sha256 } from "../../../scripts/release-archive.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import type { Stage } from "../harness/stage.ts";
import { checkOutCommit, LATEST_RELEASE } from "../upgrade/upgrade-release.ts";

const CACHE = repositoryFile("node_modules/.cache/weir-systemd");
const INCLUDED = "systemd,systemd-sysv,dbus,sudo,curl,iproute2,procps,busybox,libatomic1,nftables";

/** The directories that a container is made from. */
export interface ContainerArtifacts {
  readonly image: string;
  readonly oldPackages: string;
  readonly newPackages: string;
}

/** Builds whatever is not cached. */
export async function buildArtifacts(stage: Stage): Promise<ContainerArtifacts> {
  const image = await cached(stage, "bookworm-nftables", (target) =>
    runCommand("debootstrap", ["--variant=minbase", `--include=${INCLUDED}`, "bookworm", target]),
  );
  const oldPackages = await cached(stage, LATEST_RELEASE, (target) => {
    const checkout = mkdtempSync(join(stage.directory, "checkout-"));
    checkOutCommit(LATEST_RELEASE, checkout);
    return buildPackages(stage.directory, checkout, [`--out=${target}`, "--format=deb"]);
  });
  const newPackages = join(stage.directory, "packages");
  const given = process.env["WEIR_DEB"];
  if (given) cpSync(given, join(newPackages, "weir-given-x64.deb"));
  else
    await buildPackages(stage.directory, repositoryFile(""), [
      `--out=${newPackages}`,
      "--format=deb",
    ]);
  return { image, oldPackages, newPackages };
}

async function cached(
  stage: Stage,
  name: string,
  build: (target: string) => Promise<unknown>,
): Promise<string> {
  const path = join(CACHE, name);
  if (existsSync(path)) return path;
  stage.note(`building ${name}, once`);
  const fresh = `${path}.${process.pid}`;
  mkdirSync(fresh, { recursive: true });
  await build(fresh);
  renameSync(fresh, path);
  return path;
}

/** Builds the packages with this test's Node binary, served from a loopback mirror to avoid a download. */
export async function buildPackages(
  scratch: string,
  checkout: string,
  flags: readonly string[],
): Promise<void> {
  const { node } = JSON.parse(readFileSync(join(checkout, "packaging/versions.json"), "utf8"));
  const [cwd, name] = [mkdtempSync(join(scratch, "node-")), `node-${node}-linux-x64`];
  cpSync(process.execPath, join(cwd, name, "bin/node"));
  writeFileSync(join(cwd, name, "LICENSE"), "This package is for tests only.\n");
  await runCommand("tar", ["-I", "gzip -1", "-cf", "archive", name], { cwd });
  const archive = readFileSync(join(cwd, "archive"));
  rmSync(cwd, { recursive: true });
  const mirror = createServer(({ url }, response) =>
    response.end(url?.endsWith(".txt") ? `${sha256(archive)}  ${name}.tar.gz\n` : archive),
  );
  const url = `http://${(await serveLocally(mirror)).address}`;
  const args = ["scripts/package.mjs", "--arch=x64", `--node-mirror=${url}`, ...flags];
  await runCommand(process.execPath, args, { cwd: checkout }).finally(() => mirror.close());
}
