import { waitUntil } from "../../support/harness/wait-until.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import {
  type AlarmFault,
  clientAlarmFaults,
  clusterAlarmFaults,
  serviceAlarmFaults,
  standaloneAlarmFaults,
} from "./alarm-faults.ts";
import { startAlarmMesh, startStandaloneServer } from "./alarm-mesh.ts";
import { type AlertTracker, trackPrometheusAlerts, trackWeirAlarms } from "./alert-trackers.ts";

/** The target time from a fault to its alert. */
const FIRES_WITHIN_MS = 30_000;

/** A generous timeout for an alert to fire or resolve. */
const LIMIT_MS = 240_000;

const QUIET_MS = 90_000;

/**
 * Injects real faults one at a time. For each, waits until the shipped Prometheus alert and Weir's own alarm fire and
 * then resolve. No other alert may fire.
 */
export function runAlarmsTest(
  { alarms: scale }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const weir = await trackWeirAlarms(stage);
    const mesh = await startAlarmMesh(stage, weir.path);
    const lone = scale.isSmall ? undefined : await startStandaloneServer(stage, weir.path);
    const prometheus = await trackPrometheusAlerts(stage, [
      {
        job_name: "weir",
        static_configs: [{ targets: mesh.replicas.map(({ adminAddress }) => adminAddress) }],
      },
      ...(lone === undefined ? [] : [scrapeOf(lone.adminAddress)]),
    ]);
    const faults = [
      ...serviceAlarmFaults(mesh),
      ...(scale.isSmall ? [] : await clientAlarmFaults(stage, mesh)),
      ...(scale.isSmall ? [] : clusterAlarmFaults(mesh)),
      ...(lone === undefined ? [] : standaloneAlarmFaults(lone)),
    ];
    const told = { prometheus, weir };
    await waitUntilNoAlerts(told);
    const trials: Trial[] = [];
    for (const fault of faults.slice(0, scale.isSmall ? 1 : undefined)) {
      trials.push(await runFaultTrial(stage, fault, told));
    }
    return runOfTrials(trials);
  });
}

/** Returns a separate scrape job for the standalone server, which uses TLS. Alerts match its `job` label. */
function scrapeOf(adminAddress: string): object {
  return {
    job_name: "alone",
    scheme: "https",
    tls_config: { insecure_skip_verify: true },
    static_configs: [{ targets: [adminAddress], labels: { job: "weir", cluster: "alone" } }],
  };
}

interface AlertSources {
  readonly prometheus: AlertTracker;
  readonly weir: AlertTracker;
}

interface Trial {
  readonly fault: AlarmFault;
  readonly firedMs: readonly number[];
  readonly hasResolved: boolean;
  /** The unexpected alerts that also fired. */
  readonly others: readonly string[];
}

/** Waits until no alert is firing, and discards the alerts that fired during startup. */
async function waitUntilNoAlerts({ prometheus, weir }: AlertSources): Promise<void> {
  await waitUntil(
    "nothing fires",
    () => {
      return prometheus.now().size + weir.now().size === 0;
    },
    { timeoutMs: QUIET_MS },
  );
  prometheus.take();
  weir.take();
}

async function runFaultTrial(stage: Stage, fault: AlarmFault, told: AlertSources): Promise<Trial> {
  const { name, alert, rule } = fault;
  const atMs = performance.now();
  await fault.make();
  const until = async (source: AlertTracker, id: string, isFiring: boolean): Promise<number> => {
    await waitUntil(
      `${id} ${isFiring ? "fires" : "ends"}`,
      () => {
        return source.now().has(id) === isFiring;
      },
      { timeoutMs: LIMIT_MS },
    ).catch((error: unknown) => stage.note(String(error)));
    return source.now().has(id) === isFiring ? performance.now() - atMs : Number.POSITIVE_INFINITY;
  };
  const firedMs = await Promise.all([
    until(told.prometheus, alert, true),
    until(told.weir, rule, true),
  ]);
  await fault.repair();
  const ended = await Promise.all([
    until(told.prometheus, alert, false),
    until(told.weir, rule, false),
  ]);
  const hasResolved = ended.every(Number.isFinite);
  const all = [...told.prometheus.take(), ...told.weir.take()];
  const others = all.filter((one) => one !== alert && one !== rule);
  const seconds = firedMs.map((ms) => `${(ms / 1_000).toFixed(0)} s`).join(" and ");
  const more = others.length === 0 ? "" : `; also ${others.join(", ")}`;
  stage.note(`${name}: told after ${seconds}${hasResolved ? "" : ", not resolved"}${more}`);
  return { fault, firedMs, hasResolved, others };
}

function runOfTrials(trials: readonly Trial[]): RunOutcome {
  const isQuick = ({ firedMs }: Trial): boolean => firedMs.every((ms) => ms <= FIRES_WITHIN_MS);
  const figures = {
    made: trials.length,
    fired: trials.filter(isQuick).length,
    resolved: trials.filter(({ hasResolved }) => hasResolved).length,
    false: trials.reduce((sum, { others }) => sum + others.length, 0),
  };
  const shortfalls = trials.flatMap((trial) => {
    const { fault, hasResolved, others } = trial;
    return [
      ...(isQuick(trial) ? [] : [`${fault.name}: not told within 30 s`]),
      ...(hasResolved ? [] : [`${fault.name}: not resolved`]),
      ...others.map((other) => `${fault.name}: ${other} fired, too`),
    ];
  });
  return buildRunOutcome("alarms", figures, shortfalls);
}
