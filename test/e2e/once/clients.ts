import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { chromium, type Page } from "playwright-core";
import { runCommand } from "../../support/programs/run-command.ts";
import { findChromium } from "../../support/third-party/chromium.ts";
import { ensurePythonPackages } from "../harness/python-packages.ts";
import type { Stage } from "../harness/stage.ts";

const PROGRAMS = join(import.meta.dirname, "programs");
const URLLIB3 = "urllib3==2.8.1";
const PACKAGES = join(
  import.meta.dirname,
  "../../../node_modules/.cache",
  URLLIB3.replace("==", "-"),
);

export interface Job {
  readonly urls: readonly [first: string, second: string];
  readonly pauseMs: number;
  readonly bodyBytes: number;
}

/** Sends two POSTs. @returns their statuses, with 0 for a failure without a complete response */
export type Client = (job: Job) => Promise<number[]>;

/** Also runs in the browser, so it uses nothing of this module. */
export async function payWithFetch(
  { urls, pauseMs, bodyBytes }: Job,
  send: (url: string, init: { method: string; body: string }) => Promise<Response> = fetch,
): Promise<number[]> {
  const pay = (url: string): Promise<number> =>
    send(url, { method: "POST", body: "x".repeat(bodyBytes) })
      .then((response) => response.text().then(() => response.status))
      .catch(() => 0);
  const first = await pay(urls[0]);
  await new Promise((resolve) => setTimeout(resolve, pauseMs));
  return [first, await pay(urls[1])];
}

export async function startClients(stage: Stage): Promise<Record<string, Client>> {
  const python = await ensurePythonPackages(PACKAGES, [URLLIB3], "import urllib3");
  const go = join(stage.directory, "go-client");
  await runCommand("go", ["build", "-o", go, join(PROGRAMS, "client.go")]);
  return {
    curl: (job) => payWithCurl(stage, job),
    chromium: await startChromium(stage),
    go: startProgram(stage, "go", [go]),
    python: startProgram(stage, "python", [...python, join(PROGRAMS, "client.py")]),
    java: startProgram(stage, "java", ["java", join(PROGRAMS, "Client.java")]),
    node: (job) => payWithFetch(job),
  };
}

/** The program reads lines `JOB PAUSE_MS BODY_BYTES URL URL`, runs them concurrently, and writes `JOB STATUS STATUS`. */
function startProgram(stage: Stage, name: string, command: readonly string[]): Client {
  const { child, exited } = stage.spawnCommand(name, command);
  const jobs: ((statuses: number[]) => void)[] = [];
  createInterface({ input: child.stdout ?? process.stdin }).on("line", (line) => {
    const [job = -1, ...statuses] = line.split(" ").map(Number);
    jobs[job]?.(statuses);
  });
  return ({ urls, pauseMs, bodyBytes }) =>
    new Promise((resolve, reject) => {
      child.stdin?.write(`${jobs.push(resolve) - 1} ${pauseMs} ${bodyBytes} ${urls.join(" ")}\n`);
      void exited.then((exit) => reject(new Error(`the ${name} client ended with ${exit}`)));
    });
}

async function payWithCurl(stage: Stage, { urls, pauseMs, bodyBytes }: Job): Promise<number[]> {
  const body = join(stage.directory, `body-${crypto.randomUUID()}`);
  await writeFile(body, "x".repeat(bodyBytes));
  const pause = pauseMs > 0 ? ["--rate", `${Math.floor(3_600_000 / pauseMs)}/h`] : [];
  const targets = urls.flatMap((url) => ["--output", "/dev/null", url]);
  const format = ["--silent", "--write-out", "%{exitcode} %{http_code}\n"];
  const command = ["curl", ...format, ...pause, "--data-binary", `@${body}`, ...targets];
  const { stdout } = stage.spawnCommand("curl", command).child;
  const lines = stdout ? (await text(stdout)).trim().split("\n") : [];
  return lines.map((line) => (line.startsWith("0 ") ? Number(line.slice(2)) : 0));
}

async function startChromium(stage: Stage): Promise<Client> {
  const executablePath = findChromium();
  if (executablePath === undefined)
    throw new Error("Chromium is missing; try: apt-get install chromium");
  const browser = await chromium.launch({ executablePath });
  stage.onClose(() => browser.close());
  const pages = new Map<string, Promise<Page>>();
  const open = async (url: string): Promise<Page> => {
    const page = await browser.newPage();
    await page.goto(url);
    return page;
  };
  return async (job) => {
    const [url] = job.urls;
    const { origin } = new URL(url);
    const page = pages.getOrInsertComputed(origin, () => open(url));
    return (await page).evaluate(payWithFetch, job);
  };
}
