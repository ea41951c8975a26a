import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import { findNginx } from "../../support/third-party/nginx.ts";
import { findPostgres } from "../../support/third-party/postgres.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import {
  checkAccess,
  checkBackup,
  checkFirstStart,
  checkTls,
  checkTraffic,
  followApiExample,
  startCallers,
} from "./api-scenarios.ts";
import { checkDatabase } from "./database-scenarios.ts";
import { Deployment, type Mode } from "./deployment.ts";
import {
  checkAgentSettings,
  checkRejections,
  checkReports,
  checkStandIn,
} from "./operator-scenarios.ts";
import { issueCertificates, psql, startApi, startDatabases } from "./outside-servers.ts";
import { checkDeletion, checkOutage } from "./restart-scenarios.ts";
import type { Trial } from "./scenario.ts";
import { type Script, Site } from "./site.ts";

const MODES: readonly Mode[] = ["open", "strict"];

/** Follows docs/tasks/external-services.md in an open and a strict mesh, each in a site of its own. */
export function runExternalServices(
  { only }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  if (process.getuid?.() !== 0 || !findNginx() || !findPostgres())
    throw new Error(
      "this run needs root, and: apt-get install nginx-light postgresql iproute2 curl openssl",
    );
  const modes = MODES.filter((mode) => mode === (only ?? mode));
  if (modes.length === 0) throw new Error(`--only takes: ${MODES.join(", ")}`);
  return Stage.run(say, async (stage) => {
    // PostgreSQL runs as its own user.
    chmodSync(stage.directory, 0o755);
    const figures = { scenarios: 0, wrong: 0, plaintext_bytes: 0 };
    const problems: string[] = [];
    const runMode = async (mode: Mode): Promise<void> => {
      const site = await Site.open(stage, mode);
      await issueCertificates(site);
      const [primary] = await Promise.all([
        startApi(site, "us"),
        startApi(site, "eu"),
        startDatabases(site),
      ]);
      const controlBytes = await sendControlPlaintext(site);
      stage.note(`${mode}: the taps counted the control's ${controlBytes} plaintext bytes`);
      const scenario: Trial["scenario"] = async (name, body) => {
        const before = site.plaintextBytes;
        figures.scenarios++;
        try {
          await body();
          assert.ok(site.plaintextBytes === before, "a TLS endpoint received plaintext");
          stage.note(`${mode}: ${name}`);
        } catch (error) {
          figures.wrong++;
          problems.push(`${mode}: ${name}`);
          stage.note(`${mode}: WRONG: ${name}: ${error}`);
        }
      };
      await runScenarios({ site, mesh: new Deployment(site, mode), scenario }, primary);
      figures.plaintext_bytes += site.plaintextBytes - controlBytes;
    };
    const runs = modes.map(runMode);
    // A failed set-up must not stop the other mesh, whose scenarios would all look wrong.
    await Promise.allSettled(runs);
    await Promise.all(runs);
    if (figures.plaintext_bytes > 0)
      problems.push(`TLS endpoints received ${figures.plaintext_bytes} plaintext bytes`);
    return buildRunOutcome("external", figures, problems);
  });
}

/** Shows that the taps count plaintext, exactly as curl does. @returns the bytes counted */
async function sendControlPlaintext(site: Site): Promise<number> {
  let sent = 0;
  for (const host of ["api.example.com:443", "api-eu.example.com:443", "api.example.com:80"])
    sent += Number(
      await site.run(`curl -s -o /dev/null -w '%{size_request}' http://${host} || true`),
    );
  assert.ok(sent > 0 && site.plaintextBytes === sent, "the taps miscounted plain HTTP");
  await site.run(`${psql("disable")} -c 'select 1'`);
  // A further round trip lets the tap see psql's last message, which has no response.
  await site.run(`${psql()} -c 'select 1'`);
  assert.ok(site.plaintextBytes > sent, "the taps missed a query without TLS");
  return site.plaintextBytes;
}

async function runScenarios(trial: Trial, primary: Script): Promise<void> {
  await trial.mesh.startServer();
  await checkFirstStart(trial);
  const callers = await startCallers(trial);
  await checkTls(trial, callers);
  await checkTraffic(trial, callers);
  await followApiExample(trial);
  await checkAccess(trial, callers);
  await checkDatabase(trial);
  await checkStandIn(trial, callers);
  // These checks do not depend on the mode, so the meshes share the work.
  if (trial.mesh.mode === "open") {
    await checkRejections(trial);
    await checkAgentSettings(trial);
    await checkDeletion(trial);
  } else await checkReports(trial, callers);
  await checkOutage(trial, callers);
  await checkBackup(trial, callers, primary);
  await Promise.all(Object.values(callers).map((caller) => caller.stop()));
}
