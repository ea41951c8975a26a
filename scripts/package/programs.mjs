/** Obtains the third-party programs that the packages contain or need, from their publishers and at pinned versions. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { unpackRelease } from "../release-archive.ts";

const {
  node: NODE,
  nats: NATS,
  nfpm: NFPM,
} = JSON.parse(readFileSync(new URL("../../packaging/versions.json", import.meta.url), "utf8"));

/** Maps Node's architecture names to Go's. */
export const ARCHITECTURES = { x64: "amd64", arm64: "arm64" };

/** @returns the command's standard output */
export function run(command, args, options = {}) {
  const stdio = ["ignore", "pipe", "inherit"];
  return execFileSync(command, args, { encoding: "utf8", stdio, ...options });
}

/** Puts Node and its licence into `home`. @param mirror has the layout of nodejs.org/dist */
export async function addNode(home, architecture, mirror, scratch) {
  const name = `node-${NODE}-linux-${architecture}`;
  await unpackRelease(
    { baseUrl: `${mirror}/${NODE}`, archive: `${name}.tar.gz`, checksums: "SHASUMS256.txt" },
    scratch,
  );
  cpSync(join(scratch, name, "bin/node"), join(home, "libexec/node"));
  cpSync(join(scratch, name, "LICENSE"), join(home, "licenses/node.txt"));
}

/**
 * Finds this machine's libatomic for an architecture. Node needs the library, a tarball cannot declare that dependency, and
 * slim application images lack it.
 */
export function findLibatomic(architecture) {
  const triplet = `${architecture === "x64" ? "x86_64" : "aarch64"}-linux-gnu`;
  const folders = [`/usr/lib/${triplet}`, `/usr/${triplet}/lib`];
  if (architecture === process.arch) folders.push("/usr/lib64");
  const path = folders.map((folder) => join(folder, "libatomic.so.1")).find(existsSync);
  if (path !== undefined) return path;
  throw new Error(
    `the tarball for ${architecture} needs libatomic.so.1 in ${folders.join(" or ")}: on Debian or Ubuntu, install libatomic1-${ARCHITECTURES[architecture]}-cross; or leave it out with --arch or --format`,
  );
}

export function addLibatomic(home, architecture) {
  mkdirSync(join(home, "lib"));
  writeFileSync(join(home, "lib/libatomic.so.1"), readFileSync(findLibatomic(architecture)));
  cpSync(
    new URL("../../packaging/linux/libatomic-licence.txt", import.meta.url),
    join(home, "licenses/libatomic.txt"),
  );
}

/** Go checks each module against its public checksum database. @returns the program's path */
function goInstall({ module, version }, name, scratch, target = {}, flags = []) {
  const GOMODCACHE = run("go", ["env", "GOMODCACHE"]).trim();
  const GOPATH = join(scratch, "go");
  const env = { ...process.env, ...target, GOMODCACHE, GOPATH, GOBIN: "" };
  run("go", ["install", ...flags, `${module}@${version}`], { env });
  const forOther = join(GOPATH, "bin", `${target.GOOS}_${target.GOARCH}`, name);
  return existsSync(forOther) ? forOther : join(GOPATH, "bin", name);
}

export function nfpm(scratch) {
  return goInstall(NFPM, "nfpm", scratch);
}

/** Puts nats-server into `home`, with the licences of Go and of every module in it. */
export function addNats(home, architecture, scratch) {
  const target = { GOOS: "linux", GOARCH: ARCHITECTURES[architecture], CGO_ENABLED: "0" };
  const program = goInstall(NATS, "nats-server", scratch, target, ["-trimpath", "-ldflags=-s -w"]);
  cpSync(program, join(home, "libexec/nats-server"));
  const modules = [
    ...run("go", ["version", "-m", program]).matchAll(/^\t(?:mod|dep)\t(\S+)\t(\S+)/gm),
  ];
  const folders = modules.map(([, path, version]) => {
    const { Dir } = JSON.parse(run("go", ["mod", "download", "-json", `${path}@${version}`]));
    return [`${path} ${version}`, Dir];
  });
  const texts = [["Go", run("go", ["env", "GOROOT"]).trim()], ...folders].flatMap(
    ([name, folder]) => [
      `# ${name}`,
      ...readdirSync(folder)
        .filter((file) => /^(licen[cs]e|notice)/i.test(file))
        .map((file) => readFileSync(join(folder, file), "utf8").trim()),
    ],
  );
  mkdirSync(join(home, "licenses"), { recursive: true });
  writeFileSync(join(home, "licenses/nats-server.txt"), `${texts.join("\n\n")}\n`);
}
