import type { z } from "zod";
import { formatExactDuration } from "../core/duration-text.ts";
import { type SettingLeaf, settingLeavesOf } from "./schema-shape.ts";

export interface SettingMetadata {
  /** The flag's value placeholder, such as `<file>`; `""` for a boolean flag or a file-only setting. */
  readonly value: string;
  readonly help: string;
  /** A description of the default, if the schema has none or it depends on the machine. */
  readonly default?: string;
  /** Whether a reload applies the setting. For a mapping, this covers all of its fields. */
  readonly isLive?: true;
  readonly isRepeatable?: true;
}

const FACTS = new WeakMap<z.ZodType, SettingMetadata>();

/**
 * Declares a setting. Its flag, variable and row in docs/reference/settings.md are derived from its schema key.
 * @param help begins with the flag's value placeholder, if any: `<file> settings file (YAML)`
 */
export function setting<Field extends z.ZodType>(
  field: Field,
  help: string,
  more: Pick<SettingMetadata, "default" | "isLive" | "isRepeatable"> = {},
): Field {
  const [, value = "", text = ""] = /^(?:(<[^>]+>) )?(.*)$/.exec(help) ?? [];
  // Clone the schema, because several settings may share it.
  const own = field.clone();
  FACTS.set(own, { value, help: text, ...more });
  return own;
}

export const RELOADABLE = { isLive: true } as const;

export interface DeclaredSetting extends SettingMetadata, Pick<SettingLeaf, "kind"> {
  /** The dotted name, for example `timeouts.connect`. */
  readonly name: string;
  /** For example `--timeouts-connect`; `""` for a file-only setting. */
  readonly flag: string;
  readonly variable: string;
  /** The default value as text; `""` if there is no default. */
  readonly default: string;
}

/** @throws Error for a field that was not declared by `setting` */
export function settingsOf(schema: z.ZodType): DeclaredSetting[] {
  return settingLeavesOf(schema).map(({ path, kind, fields }) => {
    const [name, field] = [path.join("."), fields.at(-1) as z.ZodType];
    const facts = FACTS.get(field);
    if (facts === undefined) throw new Error(`${name} is not declared by setting()`);
    const isLive = fields.some((one) => FACTS.get(one)?.isLive);
    const names = kind === "whole" ? { flag: "", variable: "" } : flagAndVariableNames(path);
    const shown = facts.default ?? defaultOf(field, facts);
    return { ...facts, ...names, name, kind, default: shown, ...(isLive && RELOADABLE) };
  });
}

export function reloadableKeysOf<Shape extends z.ZodRawShape>(
  shape: Shape,
): (keyof Shape & string)[] {
  return Object.keys(shape).filter((key) => FACTS.get(shape[key] as z.ZodType)?.isLive);
}

export function isDuration({ fields }: SettingLeaf): boolean {
  return FACTS.get(fields.at(-1) as z.ZodType)?.value === "<duration>";
}

export function flagAndVariableNames(path: readonly string[]): { flag: string; variable: string } {
  const words = path.flatMap((key) => key.split(/(?=[A-Z])/)).map((word) => word.toLowerCase());
  return { flag: `--${words.join("-")}`, variable: `WEIR_${words.join("_").toUpperCase()}` };
}

function defaultOf(field: z.ZodType, { value }: SettingMetadata): string {
  const given = field.safeParse(undefined).data;
  if (typeof given === "number" && value === "<duration>") return formatExactDuration(given);
  if (Array.isArray(given)) return given.join(",");
  return given === undefined || given === false ? "" : String(given);
}
