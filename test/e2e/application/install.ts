import { mkdir } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { runCommand } from "../../support/programs/run-command.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { findPostgres } from "../../support/third-party/postgres.ts";
import { installCondaProgram } from "../harness/conda-program.ts";
import { buildGo } from "../harness/grpc-programs.ts";
import { buildJavaProgram } from "../harness/java-program.ts";
import { ensurePythonPackages } from "../harness/python-packages.ts";

const SOURCES = fileURLToPath(new URL("programs", import.meta.url));
const GO_MODULE = fileURLToPath(new URL("../grpc/programs", import.meta.url));

/** The build cache, reused between runs. */
const BUILDS = join(tmpdir(), `weir-application-${userInfo().uid}`);

/** The programs that an unprivileged user can run. The tests' own Python may be in a private home directory. */
const SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin";

/** Pinned so that new releases cannot affect the results. */
const PYTHON_PACKAGES = [
  ...["grpcio==1.86.1", "typing-extensions==4.16.0", "requests==2.34.2", "urllib3==2.8.1"],
  ...["idna==3.22", "certifi==2026.10.19.post1", "charset-normalizer==3.5.3"],
];

/**
 * Copies Weir and the application's programs into `folder`, because an unprivileged user cannot read the builds.
 * @returns the environment variables that locate them @throws Error that names a missing tool
 */
export async function installApplication(folder: string): Promise<string[]> {
  const postgres = findPostgres();
  if (postgres === undefined)
    throw new Error("PostgreSQL is not installed; try: apt-get install postgresql");
  const python = join(BUILDS, "python");
  const found = await runCommand("sh", ["-c", "command -v python3"], {
    env: { PATH: SYSTEM_PATH },
  });
  const [go, [, , classPath = ""], redis] = await Promise.all([
    buildGo(GO_MODULE, "caller", join(SOURCES, "caller.go")),
    buildJavaProgram(SOURCES, BUILDS, "Caller"),
    installCondaProgram("redis-server", "7.2.11"),
    ensurePythonPackages(python, PYTHON_PACKAGES, "import grpc, requests", found.trim()),
  ]);
  await mkdir(join(folder, "bin"));
  await mkdir(join(folder, "node_modules"));
  const copies = {
    programs: SOURCES,
    weir: join(WEIR_BUNDLE_PATH, "../../../.."),
    "bin/node": process.execPath,
    "bin/caller": go,
    java: classPath.split(":")[0] ?? "",
    python,
  };
  for (const [name, source] of Object.entries(copies))
    await runCommand("cp", ["-rL", source, join(folder, name)]);
  await runCommand("chmod", ["-R", "a+rX", folder]);
  return [
    `PATH=${folder}/bin:${postgres}:${dirname(redis)}:${SYSTEM_PATH}`,
    `PYTHONPATH=${folder}/python`,
    `CLASSPATH=${folder}/java:${folder}/java/*`,
  ];
}
