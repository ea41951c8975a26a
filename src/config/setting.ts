import type { z } from "zod";
import { durationText } from "../core/model/duration-text.ts";
import { type Leaf, leavesOf } from "./schema-shape.ts";

/** What a setting's flag, help and reference page say, and how programs treat it. */
export interface SettingFacts {
  /** `<file>`; `""` for a switch, and for what only a file can set. */
  readonly value: string;
  readonly help: string;
  /** In words, where the schema's default is missing or depends on the machine. */
  readonly default?: string;
  /** A reload applies it. For a mapping, it holds for all its parts. */
  readonly isLive?: true;
  /** Its flag may be given several times, and all values count. */
  readonly isRepeatable?: true;
}

const FACTS = new WeakMap<z.ZodType, SettingFacts>();

/**
 * Declares a setting. Its flag, its variable, its help and its row in docs/reference/settings.md follow from the key that it gets.
 * @param help begins with the flag's value, if it takes one: `<file> settings file (YAML)`
 */
export function setting<Field extends z.ZodType>(
  field: Field,
  help: string,
  more: Pick<SettingFacts, "default" | "isLive" | "isRepeatable"> = {},
): Field {
  const [, value = "", text = ""] = /^(?:(<[^>]+>) )?(.*)$/.exec(help) ?? [];
  // A copy, since fields are shared.
  const own = field.clone();
  FACTS.set(own, { value, help: text, ...more });
  return own;
}

export const LIVE = { isLive: true } as const;

/** A setting of a program, with all its names. */
export interface DeclaredSetting extends SettingFacts, Pick<Leaf, "kind"> {
  /** `timeouts.connect`. */
  readonly name: string;
  /** `--timeouts-connect` and `WEIR_TIMEOUTS_CONNECT`; `""` for what only a file can set. */
  readonly flag: string;
  readonly variable: string;
  /** `""` for none. */
  readonly default: string;
}

/** @throws Error for a field that was not declared by `setting` */
export function settingsOf(schema: z.ZodType): DeclaredSetting[] {
  return leavesOf(schema).map(({ path, kind, fields }) => {
    const [name, field] = [path.join("."), fields.at(-1) as z.ZodType];
    const facts = FACTS.get(field);
    if (facts === undefined) throw new Error(`${name} is not declared by setting()`);
    const isLive = fields.some((one) => FACTS.get(one)?.isLive);
    const names = kind === "whole" ? { flag: "", variable: "" } : namesOf(path);
    const shown = facts.default ?? defaultOf(field, facts);
    return { ...facts, ...names, name, kind, default: shown, ...(isLive && LIVE) };
  });
}

/** The keys whose settings a reload applies. */
export function liveKeysOf<Shape extends z.ZodRawShape>(shape: Shape): (keyof Shape & string)[] {
  return Object.keys(shape).filter((key) => FACTS.get(shape[key] as z.ZodType)?.isLive);
}

export function isDuration({ fields }: Leaf): boolean {
  return FACTS.get(fields.at(-1) as z.ZodType)?.value === "<duration>";
}

export function namesOf(path: readonly string[]): { flag: string; variable: string } {
  const words = path.flatMap((key) => key.split(/(?=[A-Z])/)).map((word) => word.toLowerCase());
  return { flag: `--${words.join("-")}`, variable: `WEIR_${words.join("_").toUpperCase()}` };
}

function defaultOf(field: z.ZodType, { value }: SettingFacts): string {
  const given = field.safeParse(undefined).data;
  if (typeof given === "number" && value === "<duration>") return durationText(given);
  if (Array.isArray(given)) return given.join(",");
  return given === undefined || given === false ? "" : String(given);
}
