import { cp, mkdir, rm } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgramIn } from "../../support/programs/npm.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { ensurePythonPackages } from "../harness/python-packages.ts";

const SOURCES = fileURLToPath(new URL("leave", import.meta.url));

/** Pinned versions, so that new releases cannot affect the results. */
const PYTHON_PACKAGES = [
  ...["flask==3.1.3", "werkzeug==3.1.9", "jinja2==3.1.6", "markupsafe==3.0.4"],
  ...["itsdangerous==2.2.0", "blinker==1.9.0", "click==8.5.1"],
  ...["gunicorn==27.0.1", "uvicorn==0.59.1", "h11==0.16.0"],
];

/**
 * The keep-alive time, which outlasts the run. Without retries, a request that races the close of an idle connection
 * fails, regardless of any shutdown.
 */
const KEEP_ALIVE_SECONDS = "600";

/** Caches downloads between runs. */
const FOLDER = join(tmpdir(), `weir-leave-${userInfo().uid}`);

/** A third-party web server and its usual start command. */
export interface WebProgram {
  readonly kind: string;
  /** The start command. The server reads NAME and PORT from the environment. */
  command(port: number): readonly string[];
}

/** The servers that need only Python, Node and a shell. */
export const PLAIN_PROGRAMS: readonly WebProgram[] = [
  {
    kind: "python-in-a-shell",
    command: () => ["sh", "-c", `python3 '${join(SOURCES, "plain.py")}'; true`],
  },
  { kind: "node", command: () => [process.execPath, join(SOURCES, "server.cjs")] },
];

/** @throws Error if a tool is missing or packages cannot be downloaded. */
export async function webPrograms(): Promise<readonly WebProgram[]> {
  return [...(await pythonPrograms()), ...(await nodePrograms()), await goProgram()];
}

/** The command that starts gunicorn. The application reads NAME from the environment. */
export async function gunicornCommand(port: number): Promise<readonly string[]> {
  return (await pythonPrograms()).find(({ kind }) => kind === "gunicorn")?.command(port) ?? [];
}

async function pythonPrograms(): Promise<readonly WebProgram[]> {
  const check = "import flask, gunicorn, uvicorn";
  const [env = "", path = "", ...python] = await ensurePythonPackages(
    join(FOLDER, "python"),
    PYTHON_PACKAGES,
    check,
  );
  const module = [env, `${path}:${SOURCES}`, "PYTHONDONTWRITEBYTECODE=1", ...python, "-m"];
  return [
    {
      kind: "flask",
      command: (port) => [...module, "flask", "--app", "wsgi", "run", "--port", `${port}`],
    },
    {
      kind: "gunicorn",
      command: (port) => [
        ...[...module, "gunicorn", "wsgi:app", "--bind", `127.0.0.1:${port}`],
        ...["--workers", "2", "--threads", "16", "--keep-alive", KEEP_ALIVE_SECONDS],
      ],
    },
    {
      kind: "uvicorn",
      command: (port) => [
        ...[...module, "uvicorn", "asgi:app", "--port", `${port}`],
        ...["--workers", "2", "--lifespan", "off", "--no-access-log"],
        ...["--timeout-keep-alive", KEEP_ALIVE_SECONDS],
      ],
    },
  ];
}

async function nodePrograms(): Promise<readonly WebProgram[]> {
  const folder = join(FOLDER, "node");
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await cp(SOURCES, folder, { recursive: true });
  await runProgramIn(folder, "npm", ["ci", "--no-audit", "--no-fund"]);
  const express = ["env", "FRAMEWORK=express"];
  return [
    {
      kind: "express",
      command: () => [...express, process.execPath, join(folder, "server.cjs")],
    },
    { kind: "npm-start", command: () => [...express, "npm", "start", "--prefix", folder] },
  ];
}

async function goProgram(): Promise<WebProgram> {
  const program = join(FOLDER, "go-server");
  await runCommand("go", ["build", "-o", program, "."], { cwd: SOURCES });
  return { kind: "go", command: () => [program] };
}
