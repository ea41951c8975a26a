/**
 * `node scripts/build-program.mjs [FOLDER]` bundles the command `weir` with its packages into a few files in
 * FOLDER (`dist`), because loading hundreds of small files takes longer than most commands. The build takes a second or two.
 */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { rolldown } from "rolldown";
import { transformSync } from "rolldown/utils";
import { PROGRAM, root } from "./program.mjs";

/** The files that the program reads at run time. They keep the relative paths that they have in the sources. */
const ASSETS = ["gen/weir.binpb", "dashboard"];

/** `compileDashboard` writes the dashboard's modules, and its tests are not shipped. */
const isCopied = (path) => !path.endsWith(".ts");

/** Writes each module as JavaScript, under the name that browsers request. */
function compileDashboard(target) {
  const sources = join(root, "src/dashboard");
  const typescript = { onlyRemoveTypeImports: true, rewriteImportExtensions: "rewrite" };
  for (const name of readdirSync(sources, { recursive: true })) {
    if (!name.endsWith(".ts") || name.endsWith(".test.ts")) continue;
    const source = readFileSync(join(sources, name), "utf8");
    const { code, errors } = transformSync(name, source, { typescript, tsconfig: false });
    if (errors.length > 0) throw new AggregateError(errors, `cannot compile src/dashboard/${name}`);
    writeFileSync(join(target, "dashboard", name.replace(/\.ts$/, ".js")), code);
  }
}

const LICENCE = /^(licen[cs]e|notice)/i;

/** Licences of the bundled packages, which must be distributed with their code. */
function licencesOf(chunks) {
  const files = chunks.flatMap(({ moduleIds = [] }) => moduleIds);
  const packages = files.flatMap(
    (file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? [],
  );
  return [...new Set(packages)].toSorted().flatMap((folder) => {
    const { name, version, license } = JSON.parse(
      readFileSync(join(folder, "package.json"), "utf8"),
    );
    const texts = readdirSync(folder).filter((file) => LICENCE.test(file));
    const all = texts.map((file) => readFileSync(join(folder, file), "utf8").trim());
    return [`# ${name} ${version} (${license})`, ...all];
  });
}

async function build(target) {
  const startedAt = new Date();
  const program = join(target, dirname(PROGRAM));
  const fresh = `${program}.${process.pid}.new`;
  try {
    const bundle = await rolldown({
      input: {
        main: join(root, "src/apps/cli/main.ts"),
        // `weir demo` starts this entry as a separate process, so it needs its own file in the bundle.
        "plain-service": join(root, "src/apps/demo/plain-service.ts"),
        "agent-worker": join(root, "src/apps/agent/workers/main.ts"),
        "stop-guard": join(root, "src/apps/agent/docker/stop-guard/main.ts"),
        // The thread that signs certificates also needs its own file.
        "signer-worker": join(
          root,
          "src/apps/control-plane/identity/io/certificates/signer-worker.ts",
        ),
      },
      platform: "node",
      tsconfig: false,
      // grpc-js loads this package only for channelz, which Weir does not use. The package is as large as grpc-js itself.
      external: ["@grpc/proto-loader"],
      // A missing package would otherwise be a warning here, and a crash where the command is installed.
      onLog: (level, log, pass) => pass(log.code === "UNRESOLVED_IMPORT" ? "error" : level, log),
    });
    // V8 stores a file's source with two bytes per character unless it is all ASCII. Names and line breaks stay for stack traces.
    const minify = {
      compress: false,
      mangle: false,
      codegen: { removeWhitespace: false, asciiOnly: true },
    };
    const { output } = await bundle.write({ dir: fresh, format: "esm", comments: false, minify });
    writeFileSync(join(fresh, "LICENSES.txt"), `${licencesOf(output).join("\n\n")}\n`);
    writeFileSync(
      join(fresh, "COMMIT"),
      execFileSync(process.execPath, [join(root, "scripts/commit.mjs")]),
    );
    // The bundle gets the build's start time, so that a source file saved during the build counts as newer.
    utimesSync(join(fresh, "main.js"), startedAt, startedAt);
    for (const asset of ASSETS) {
      mkdirSync(dirname(join(target, asset)), { recursive: true });
      cpSync(join(root, "src", asset), join(target, asset), { recursive: true, filter: isCopied });
    }
    compileDashboard(target);
    rmSync(program, { recursive: true, force: true });
    renameSync(fresh, program);
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
}

await build(resolve(root, process.argv[2] ?? "dist"));
