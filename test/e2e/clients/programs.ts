/** The clients under test, and the commands that start them. */

import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { withMavenLock } from "../../support/programs/maven-lock.ts";
import { runProgramIn } from "../../support/programs/npm.ts";
import { WEIR_BUNDLE_PATH as WEIR } from "../../support/programs/weir-process.ts";
import { buildGo } from "../harness/grpc-programs.ts";

const DRIVERS = repositoryFile("test/e2e/clients/drivers");
const BUILDS = join(tmpdir(), `weir-clients-${userInfo().uid}`);

export interface TestInstanceInfo {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
  readonly port: number;
}

export interface RegistrationClient {
  readonly name: string;
  /** False for `weir register`, a separate process that does not know the application's health. */
  readonly isInApplication: boolean;
  /** The arguments without which the client exits when it is superseded. */
  readonly reclaimArguments?: readonly string[];
  command(registrant: TestInstanceInfo, replicas: string): readonly string[];
}

export interface WatchClientProgram {
  readonly name: string;
  /** Returns the command that starts an HTTP proxy for `service`, given as `NAMESPACE/NAME`. */
  command(service: string, port: number, replicas: readonly string[]): readonly string[];
}

export const WATCH_CLIENTS: readonly WatchClientProgram[] = [
  {
    name: "agent",
    command: (_, port, replicas) => [
      ...[process.execPath, WEIR, "agent", "--id", `agent-${port}`, "--state-dir", `agent-${port}`],
      ...[
        "--listen",
        `127.0.0.1:${port}`,
        "--admin",
        "127.0.0.1:0",
        "--control-plane",
        replicas.join(),
      ],
    ],
  },
  {
    name: "example",
    command: (service, port, replicas) => [
      process.execPath,
      repositoryFile("examples/agent/agent.mjs"),
      service,
      `${port}`,
      ...replicas,
    ],
  },
];

function driverClient(name: string, program: readonly string[]): RegistrationClient {
  return {
    name,
    isInApplication: true,
    command: ({ namespace, service, id, port }, replicas) => [
      ...["env", `WEIR_CONTROL_PLANE=${replicas}`, ...program],
      ...[namespace, service, id, `${port}`],
    ],
  };
}

let goDriver: Promise<string> | undefined;

/** Builds the clients that use the Python and Go packages. @throws Error if either language is missing */
export async function buildPackageClients(): Promise<RegistrationClient[]> {
  goDriver ??= buildGo(join(DRIVERS, "go"), "registration-driver");
  const [python, go] = await Promise.all([installPythonPackage(), goDriver]);
  return [
    driverClient("python", [`PYTHONPATH=${python}`, "python3", join(DRIVERS, "driver.py")]),
    driverClient("go", [go]),
  ];
}

/** @throws Error if Python, Go or Maven is missing, or cannot reach its packages */
export async function buildRegistrationClients(): Promise<RegistrationClient[]> {
  const [packages, java] = await Promise.all([buildPackageClients(), javaExample()]);
  const classPath = join(java, "target/classes:") + join(java, "target/dependency/*");
  const drivers = {
    library: [process.execPath, join(DRIVERS, "library.ts")],
    // Disable the JVM's optimising compiler, which would only take CPU time from the replicas.
    java: ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath, "Driver"],
  };
  return [
    ...packages,
    ...Object.entries(drivers).map(([name, program]) => driverClient(name, program)),
    {
      name: "command",
      isInApplication: false,
      reclaimArguments: ["--reclaim"],
      command: ({ namespace, service, id, port }, replicas) => [
        ...[process.execPath, WEIR, "register", `${namespace}/${service}`, `127.0.0.1:${port}`],
        ...["--id", id, "--server", replicas],
      ],
    },
  ];
}

/** Installs the package, and separately its dependencies, which change less often. @returns the value for PYTHONPATH */
export async function installPythonPackage(): Promise<string> {
  const project = readFileSync(repositoryFile("clients/python/pyproject.toml"), "utf8");
  const dependencies: string[] = JSON.parse(
    /^dependencies = (\[.*?\])$/ms.exec(project)?.[1] ?? "",
  );
  const folders = await Promise.all([
    installWithPip("package", ["clients/python"], ["--no-deps", repositoryFile("clients/python")]),
    installWithPip("dependencies", ["clients/python/pyproject.toml"], dependencies),
  ]);
  return folders.join(":");
}

/** Installs gunicorn, uvicorn and gevent. @returns the folder for PYTHONPATH */
export function installPythonServers(): Promise<string> {
  const servers = ["gunicorn==27.0.1", "uvicorn==0.59.1", "gevent==26.9.0"];
  return installWithPip(servers.join("-"), [], servers);
}

let pythonVersion: Promise<string> | undefined;

/** pip also compiles the modules. With PYTHONDONTWRITEBYTECODE, every process would otherwise do so again. */
async function installWithPip(
  name: string,
  sources: readonly string[],
  args: readonly string[],
): Promise<string> {
  pythonVersion ??= runProgramIn(tmpdir(), "python3", ["--version"]);
  return cachedBuild(
    `python-${(await pythonVersion).replace(/\D/g, "")}-${name}`,
    sources,
    (folder) =>
      runProgramIn(folder, "python3", [
        "-m",
        "pip",
        "install",
        "--quiet",
        "--target",
        ".",
        ...args,
      ]),
  );
}

function javaExample(): Promise<string> {
  // Generated code takes most of the build time. package-tools.release.test.ts compiles all protos.
  const protos = ["proto/weir/v1/registry.proto", "proto/weir/v1/types.proto"];
  const sources = [
    "examples/clients/java/src",
    "examples/clients/java/pom.xml",
    "test/e2e/clients/drivers/Driver.java",
    ...protos,
  ];
  return cachedBuild("java", sources, (folder) => {
    for (const path of protos) cpSync(repositoryFile(path), join(folder, path));
    for (const name of ["src", "pom.xml"])
      cpSync(repositoryFile(`examples/clients/java/${name}`), join(folder, name), {
        recursive: true,
      });
    cpSync(join(DRIVERS, "Driver.java"), join(folder, "src/main/java/Driver.java"));
    return withMavenLock(() =>
      runProgramIn(folder, "mvn", [
        "-q",
        "-B",
        `-Dprotos=${join(folder, "proto")}`,
        "compile",
        "dependency:copy-dependencies",
      ]),
    );
  });
}

function filesAt(path: string): string[] {
  return statSync(path).isFile()
    ? [path]
    : readdirSync(path).flatMap((name) => filesAt(join(path, name)));
}

/** Caches a build until its sources change. Builds in a temporary folder, because two runs may build at once. */
async function cachedBuild(
  name: string,
  sources: readonly string[],
  build: (folder: string) => Promise<unknown>,
): Promise<string> {
  const hash = createHash("sha256");
  for (const source of sources)
    for (const file of filesAt(repositoryFile(source))) hash.update(readFileSync(file));
  const folder = join(BUILDS, `${name}-${hash.digest("hex").slice(0, 16)}`);
  if (existsSync(folder)) return folder;
  mkdirSync(BUILDS, { recursive: true, mode: 0o700 });
  const unfinished = mkdtempSync(join(BUILDS, "unfinished-"));
  try {
    await build(unfinished);
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}
