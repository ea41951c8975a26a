import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { javaProgram } from "./java-program.ts";
import { pythonWith } from "./python-packages.ts";

const run = promisify(execFile);

const SOURCES = fileURLToPath(new URL("../grpc/programs", import.meta.url));

/** Exact versions, so that a run tells of Weir and not of what was published today. */
const PYTHON_PACKAGES = ["grpcio==1.86.1", "typing-extensions==4.16.0"];

/** Kept for the next run: a first build with Go takes up to two minutes, and the next one a second. */
const FOLDER = join(tmpdir(), `weir-grpc-${userInfo().uid}`);

/** A gRPC server and a client that use one language's own implementation. */
export interface GrpcPrograms {
  /** `python`, for example: names its programs in logs. */
  readonly language: string;
  /**
   * Answers with `name`, and prints `{"port": N}`.
   *
   * @throws Error for node and java, which have a client only.
   */
  serve(name: string): readonly string[];
  /**
   * Calls through `target`; see `GrpcCaller` for what it can be told. For a target that begins with `xds:`, the variable
   * GRPC_XDS_BOOTSTRAP names a file that tells where the control plane is.
   */
  call(target: string, authority: string): readonly string[];
}

/** @throws Error when python3 or its pip is missing, or the package index cannot be reached. */
export async function pythonPrograms(): Promise<GrpcPrograms> {
  const packages = join(FOLDER, (PYTHON_PACKAGES[0] ?? "").replace("==", "-"));
  const python = await pythonWith(packages, PYTHON_PACKAGES, "import grpc");
  return {
    language: "python",
    serve: (name) => [...python, join(SOURCES, "server.py"), name],
    call: (target, authority) => [...python, join(SOURCES, "client.py"), target, authority],
  };
}

/** @throws Error where Go is not installed, is too old, or cannot reach its modules. */
export async function goPrograms(): Promise<GrpcPrograms> {
  const program = await buildGo(SOURCES, "echo");
  return {
    language: "go",
    serve: (name) => [program, "serve", name],
    call: (target, authority) => [program, "call", target, authority],
  };
}

/**
 * Builds the program in a folder, or another package `main` that its go.mod requires.
 * @returns its path @throws Error where Go is missing or cannot reach its modules
 */
export async function buildGo(sources: string, name: string, main = "."): Promise<string> {
  await mkdir(FOLDER, { recursive: true, mode: 0o700 });
  const program = join(FOLDER, name);
  await run("go", ["build", "-o", program, main], { cwd: sources });
  return program;
}

/** @throws Error when the development dependencies are not installed. */
export async function nodePrograms(): Promise<GrpcPrograms> {
  import.meta.resolve("@grpc/grpc-js-xds");
  return {
    language: "node",
    serve: noServer,
    call: (target, authority) => [process.execPath, join(SOURCES, "client.mjs"), target, authority],
  };
}

/** @throws Error where Maven or a JDK (17 or newer) is not installed, or Maven cannot reach its packages. */
export async function javaPrograms(): Promise<GrpcPrograms> {
  const java = await javaProgram(SOURCES, FOLDER);
  return {
    language: "java",
    serve: noServer,
    call: (target, authority) => [...java, target, authority],
  };
}

function noServer(): never {
  throw new Error("only python and go have a server");
}
