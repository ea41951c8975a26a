import type { SettingsFile } from "../../../shared/config/settings-file.ts";
import { unexpandedVariableWarnings } from "../../../shared/config/unexpanded-variables.ts";
import { parseAlarmSettings } from "./settings.ts";

/** Finds the parts of a valid alarms file that have no effect. */
export function alarmSettingsWarnings(file: SettingsFile): string[] {
  const { email, sms } = parseAlarmSettings(file);
  const warnings = unexpandedVariableWarnings(file);
  if (email?.passwordFile !== undefined && email.user === undefined)
    warnings.push(`${file.path}: email.passwordFile is not used to log in; add email.user`);
  if (sms?.secretFile !== undefined && ![sms.body, sms.authorization].join().includes("{secret}"))
    warnings.push(
      `${file.path}: sms.secretFile has no effect; write {secret} in sms.body or sms.authorization`,
    );
  return warnings;
}
