import { execFile } from "node:child_process";
import { cp, mkdir, rm } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { runIn } from "../../support/programs/npm.ts";
import { pythonWith } from "../harness/python-packages.ts";

const run = promisify(execFile);

const SOURCES = fileURLToPath(new URL("leave", import.meta.url));

/** Exact versions, so that a run tells of Weir and not of what was published today. */
const PYTHON_PACKAGES = [
  ...["flask==3.1.3", "werkzeug==3.1.9", "jinja2==3.1.6", "markupsafe==3.0.4"],
  ...["itsdangerous==2.2.0", "blinker==1.9.0", "click==8.5.1"],
  ...["gunicorn==27.0.1", "uvicorn==0.58.0", "h11==0.16.0"],
];

/**
 * Longer than the run: a request that meets the end of an idle connection is lost without retries, which has nothing to
 * do with leaving.
 */
const KEEP_ALIVE_SECONDS = "600";

/** Kept for the next run, which then downloads nothing. */
const FOLDER = join(tmpdir(), `weir-leave-${userInfo().uid}`);

/** A web server that we did not write, and how people start it. */
export interface WebProgram {
  readonly kind: string;
  /** It finds its NAME and PORT in the environment. */
  command(port: number): readonly string[];
}

/** With nothing but Python, Node and a shell. */
export const PLAIN_PROGRAMS: readonly WebProgram[] = [
  {
    kind: "python-in-a-shell",
    command: () => ["sh", "-c", `python3 '${join(SOURCES, "plain.py")}'; true`],
  },
  { kind: "node", command: () => [process.execPath, join(SOURCES, "server.cjs")] },
];

/** @throws Error when a tool is missing, or packages cannot be had. */
export async function webPrograms(): Promise<readonly WebProgram[]> {
  return [...(await pythonPrograms()), ...(await nodePrograms()), await goProgram()];
}

/** It finds its NAME in the environment. */
export async function gunicornCommand(port: number): Promise<readonly string[]> {
  return (await pythonPrograms()).find(({ kind }) => kind === "gunicorn")?.command(port) ?? [];
}

async function pythonPrograms(): Promise<readonly WebProgram[]> {
  const check = "import flask, gunicorn, uvicorn";
  const [env = "", path = "", ...python] = await pythonWith(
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
  await runIn(folder, "npm", ["ci", "--no-audit", "--no-fund"]);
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
  await run("go", ["build", "-o", program, "."], { cwd: SOURCES });
  return { kind: "go", command: () => [program] };
}
