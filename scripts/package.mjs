/** Makes the packages for each architecture, with Node and nats-server in them, and their SHA256SUMS. Needs Go and GNU tar. */
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import {
  ARCHITECTURES,
  addLibatomic,
  addNats,
  addNode,
  findLibatomic,
  nfpm,
  run,
} from "./package/programs.mjs";
import { PROGRAM, root } from "./program.mjs";
import { sha256 } from "./release-archive.ts";

const USAGE =
  "usage: npm run package -- [--arch x64,arm64] [--format tar.gz,deb,rpm] [--out FOLDER] [--node-mirror URL]\n";

/** The dashboard serves files from these packages at run time. All other packages are in the bundle. */
const SERVED_PACKAGES = ["preact", "uplot", "@dagrejs/dagre"];

/** In the order of the build. The tarball is last, because it has files that the others must not have. */
const FORMATS = ["deb", "rpm", "tar.gz"];

const COMPLETIONS = {
  bash: "bash-completion/completions/weir",
  zsh: "zsh/site-functions/_weir",
  fish: "fish/vendor_completions.d/weir.fish",
};

const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Adds the files that are the same for all architectures. */
function addWeir(home) {
  run(process.execPath, [join(root, "scripts/build-program.mjs"), join(home, "dist")]);
  const { name, version, type, license } = manifest;
  writeFileSync(join(home, "package.json"), JSON.stringify({ name, version, type, license }));
  const filter = (path) => !/\.(map|d\.ts)$/.test(path);
  for (const one of SERVED_PACKAGES)
    cpSync(join(root, "node_modules", one), join(home, "node_modules", one), {
      recursive: true,
      filter,
    });
  for (const command of ["weir", "weir-restart-gateway"]) {
    cpSync(join(root, "packaging/linux", command), join(home, "bin", command));
    chmodSync(join(home, "bin", command), 0o755);
  }
  cpSync(join(root, "packaging/systemd"), join(home, "share/systemd"), { recursive: true });
  cpSync(join(root, "LICENSE"), join(home, "licenses/weir.txt"));
  cpSync(join(home, "dist/apps/cli/LICENSES.txt"), join(home, "licenses/npm-packages.txt"));
  mkdirSync(join(home, "share/completions"));
  for (const shell of Object.keys(COMPLETIONS)) {
    const script = run(process.execPath, [join(home, "dist", PROGRAM), "completion", shell]);
    writeFileSync(join(home, "share/completions", shell), script);
  }
}

/** Returns the configuration for nfpm. Source paths are relative to the parent of the `weir` folder. */
function recipeOf(architecture) {
  const units = readdirSync(join(root, "packaging/systemd"));
  return {
    name: "weir",
    version: manifest.version,
    arch: ARCHITECTURES[architecture],
    description: manifest.description,
    license: manifest.license,
    maintainer: "Weir",
    contents: [
      { type: "tree", src: "weir", dst: "/opt/weir" },
      { type: "symlink", src: "../../opt/weir/bin/weir", dst: "/usr/bin/weir" },
      { type: "dir", dst: "/etc/weir" },
      { type: "dir", dst: "/etc/weir/programs" },
      ...units.map((unit) => ({
        src: `weir/share/systemd/${unit}`,
        dst: `/usr/lib/systemd/system/${unit}`,
      })),
      ...Object.entries(COMPLETIONS).map(([shell, path]) => ({
        src: `weir/share/completions/${shell}`,
        dst: `/usr/share/${path}`,
      })),
    ],
    scripts: {
      postinstall: join(root, "packaging/linux/after-install"),
      preremove: join(root, "packaging/linux/before-removal"),
      postremove: join(root, "packaging/linux/after-removal"),
    },
    overrides: {
      deb: {
        depends: ["libc6 (>= 2.28)", "libstdc++6", "libatomic1", "passwd"],
        recommends: ["nftables"],
      },
      rpm: {
        depends: ["glibc >= 2.28", "libstdc++", "libatomic", "/usr/sbin/useradd"],
        recommends: ["nftables"],
      },
    },
  };
}

async function build({ arch, format, out, "node-mirror": mirror }, scratch) {
  const architectures = arch.split(",");
  const unknown = architectures.find((one) => !Object.hasOwn(ARCHITECTURES, one));
  if (unknown !== undefined) throw new Error(`--arch takes x64 and arm64, not "${unknown}"`);
  const formats = format.split(",");
  if (formats.some((one) => !FORMATS.includes(one)))
    throw new Error(`--format takes ${FORMATS.join(", ")}, not "${format}"`);
  if (formats.includes("tar.gz")) architectures.forEach(findLibatomic);
  const [common, target] = [join(scratch, "weir"), resolve(out)];
  // Compiling nfpm takes longer than the rest of the build, and a tarball does not need it.
  const packager = formats.every((one) => one === "tar.gz") ? undefined : nfpm(scratch);
  addWeir(common);
  mkdirSync(target, { recursive: true });
  const files = [];
  for (const architecture of architectures) {
    const cwd = join(scratch, architecture);
    const home = join(cwd, "weir");
    cpSync(common, home, { recursive: true });
    addNats(home, architecture, cwd);
    await addNode(home, architecture, mirror, cwd);
    const name = `weir-${manifest.version}-linux-${architecture}`;
    writeFileSync(join(cwd, "nfpm.yaml"), JSON.stringify(recipeOf(architecture)));
    for (const kind of FORMATS.filter((known) => formats.includes(known))) {
      if (kind === "tar.gz") addLibatomic(home, architecture);
      run("chmod", ["-R", "u+w,go+rX,go-w", home]);
      const path = join(target, `${name}.${kind}`);
      if (kind === "tar.gz")
        run("tar", ["--owner=0", "--group=0", "--sort=name", "-czf", path, "weir"], { cwd });
      else run(packager, ["package", "--target", path], { cwd });
      files.push(`${name}.${kind}`);
    }
  }
  const sums = files.map((file) => `${sha256(readFileSync(join(target, file)))}  ${file}\n`);
  writeFileSync(join(target, "SHA256SUMS"), sums.join(""));
  process.stdout.write(files.map((file) => `${join(target, file)}\n`).join(""));
}

const scratch = mkdtempSync(join(tmpdir(), "weir-package-"));
try {
  const options = {
    arch: { type: "string", default: Object.keys(ARCHITECTURES).join() },
    format: { type: "string", default: FORMATS.join() },
    out: { type: "string", default: join(root, "dist.packages") },
    "node-mirror": { type: "string", default: "https://nodejs.org/dist" },
    help: { type: "boolean", short: "h" },
  };
  const { values } = parseArgs({ options });
  if (values.help) process.stdout.write(USAGE);
  else await build(values, scratch);
} catch (error) {
  const isMissing = error.code === "ENOENT" && error.syscall?.startsWith("spawn");
  process.stderr.write(
    `package: ${isMissing ? `needs the program ${error.path}` : error.message}\n`,
  );
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
