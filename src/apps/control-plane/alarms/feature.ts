import { ALARMS_FILE } from "../../../shared/files/formats.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { systemClock } from "../../../shared/timing/system-clock.ts";
import { readSecretFile } from "../../../shared/tls/file-error.ts";
import type { StateFiles } from "../state-files.ts";
import { alarmPages } from "./alarm-views.ts";
import { AlarmMonitor, type AlarmsOptions, type ReloadableAlarmOptions } from "./alarms.ts";
import { createAlarmChannels } from "./io/alarm-channels.ts";
import { parseAlarmSettings } from "./settings.ts";
import { alarmSettingsWarnings } from "./settings-warnings.ts";

export interface AlarmsConfig {
  /** The path of the alarms file. Without a file, alarms appear only in pages and metrics. */
  readonly alarms?: string | undefined;
  readonly cluster: string;
}

export interface LoadedAlarmsFile {
  readonly text: string;
  readonly watch: ReloadableAlarmOptions;
}

export interface AlarmsContext extends Pick<AlarmsOptions, "plane" | "peers"> {
  readonly config: AlarmsConfig;
  readonly alarmsFile: LoadedAlarmsFile;
  readonly stateFiles: StateFiles | undefined;
  readonly log: Log;
  readonly background: CleanupStack;
  onReload(prepare: (wanted: AlarmsConfig) => () => string[]): void;
}

export const alarms = {
  configure: async ({ config }: { config: AlarmsConfig }) => ({ alarmsFile: readAlarms(config) }),
  async run({ config, alarmsFile, stateFiles, background, onReload, ...context }: AlarmsContext) {
    const { plane, peers, log } = context;
    const memory = stateFiles?.document("alarms", ALARMS_FILE);
    const deps = { plane, peers, log, memory, clock: systemClock, name: config.cluster };
    const running = new AlarmMonitor({ ...alarmsFile.watch, ...deps });
    background.defer(running.start());
    let { text } = alarmsFile;
    const logWarnings = ({ alarms: path = "" }: AlarmsConfig): void => {
      for (const warning of alarmSettingsWarnings({ path, text })) log.warn({}, warning);
    };
    logWarnings(config);
    onReload((wanted) => {
      const next = readAlarms(wanted);
      return () => {
        const applied = next.text === text ? [] : ["alarms"];
        text = next.text;
        logWarnings(wanted);
        running.reconfigure(next.watch);
        return applied;
      };
    });
    return { alarms: alarmPages(running) };
  },
};

/** @throws MeshError when the file cannot be used */
function readAlarms({ alarms: path }: AlarmsConfig): LoadedAlarmsFile {
  const text = path === undefined ? "" : readSecretFile(path);
  const settings = parseAlarmSettings({ path: path ?? "", text });
  const { rules, groupWait: groupWaitMs, resolveAfter: resolveAfterMs } = settings;
  return {
    text,
    watch: { rules, groupWaitMs, resolveAfterMs, channels: createAlarmChannels(settings) },
  };
}
