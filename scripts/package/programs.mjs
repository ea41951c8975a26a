/** Obtains the third-party programs that the packages contain or need, from their publishers and at pinned versions. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { download, sha256, unpackRelease } from "../release-archive.ts";

const {
  node: NODE,
  libatomic: LIBATOMIC,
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
 * Puts libatomic and its licence into `home`. Node needs the library, a tarball cannot declare that dependency, and slim
 * application images lack it. Debian's build needs only glibc 2.17.
 * @param mirror has the layout of deb.debian.org/debian
 */
export async function addLibatomic(home, architecture, mirror) {
  const { folder, version, checksums } = LIBATOMIC;
  const name = `libatomic1_${version}_${ARCHITECTURES[architecture]}.deb`;
  const deb = await download(`${mirror}/${folder}/${name}`);
  if (sha256(deb) !== checksums[architecture])
    throw new Error(`${name} of ${mirror} does not have the checksum in packaging/versions.json`);
  // A .deb is an ar archive. Its last member has the files, after a header of 60 bytes.
  const input = deb.subarray(deb.indexOf("data.tar.xz") + 60);
  const library = execFileSync("tar", ["-xJOf", "-", "--wildcards", "*/libatomic.so.1.*"], {
    input,
  });
  mkdirSync(join(home, "lib"));
  writeFileSync(join(home, "lib/libatomic.so.1"), library);
  const notice = `libatomic is part of GCC. This is Debian's build ${version}, whose source is in ${folder} of Debian's archive.`;
  const licence = readFileSync(
    new URL("../../packaging/linux/libatomic-licence.txt", import.meta.url),
  );
  writeFileSync(join(home, "licenses/libatomic.txt"), `${notice}\n\n${licence}`);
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
