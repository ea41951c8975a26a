import { ALARMS_FILE } from "../../../io/file/formats.ts";
import type { StateFiles } from "../../../io/file/state-files.ts";
import { systemClock } from "../../../io/system-clock.ts";
import { readSecretFile } from "../../../io/tls/file-error.ts";
import type { CleanupStack } from "../../../lifecycle/cleanup-stack.ts";
import type { Log } from "../../../ports/log.ts";
import { alarmPages } from "./alarm-views.ts";
import { Alarms, type AlarmsOptions, type ReloadableAlarmOptions } from "./alarms.ts";
import { alarmChannels } from "./io/alarm-channels.ts";
import { parseAlarmSettings } from "./settings.ts";

export interface AlarmsConfig {
  /** The path of the alarms file. Without a file, alarms appear only in pages and metrics. */
  readonly alarms?: string | undefined;
  readonly cluster: string;
}

export interface AlarmsFile {
  readonly text: string;
  readonly watch: ReloadableAlarmOptions;
}

export interface AlarmsContext extends Pick<AlarmsOptions, "plane" | "peers"> {
  readonly config: AlarmsConfig;
  readonly alarmsFile: AlarmsFile;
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
    const running = new Alarms({ ...alarmsFile.watch, ...deps });
    background.defer(running.start());
    let { text } = alarmsFile;
    onReload((wanted) => {
      const next = readAlarms(wanted);
      return () => {
        const applied = next.text === text ? [] : ["alarms"];
        text = next.text;
        running.reconfigure(next.watch);
        return applied;
      };
    });
    return { alarms: alarmPages(running) };
  },
};

/** @throws MeshError when the file cannot be used */
function readAlarms({ alarms: path }: AlarmsConfig): AlarmsFile {
  const text = path === undefined ? "" : readSecretFile(path);
  const settings = parseAlarmSettings({ path: path ?? "", text });
  const { rules, groupWait: groupWaitMs, resolveAfter: resolveAfterMs } = settings;
  return { text, watch: { rules, groupWaitMs, resolveAfterMs, channels: alarmChannels(settings) } };
}
