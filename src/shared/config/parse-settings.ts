import { z } from "zod";
import { formatExactDuration } from "../core/duration-text.ts";
import { errorDetailFor } from "../core/error-condition.ts";
import { type FieldViolation, MeshError } from "../core/mesh-error.ts";
import { truncateText } from "../core/text.ts";
import { closestWord } from "./closest.ts";
import { type SchemaMistake, unknownKeyAdvice, validate } from "./schema-mistakes.ts";
import { type SettingLeaf, settingLeavesOf } from "./schema-shape.ts";
import { flagAndVariableNames, isDuration } from "./setting.ts";
import {
  type LoadedSettingsFile,
  type RawSettingValues,
  readSettingsFile,
  type SettingsFile,
} from "./settings-file.ts";
import { parseNumberOrBoolean } from "./typed-values.ts";
import { textWithoutSecrets, withoutSecrets } from "./without-secrets.ts";

/** The sources of settings, in order of precedence; defaults come from the schema. */
export interface RawSettings {
  /** By camel-case name: `controlPlane`, `timeoutsConnect`. `undefined` when the flag was not given. */
  readonly flags: Readonly<Record<string, unknown>>;
  /** `WEIR_STATE_DIR` sets `stateDir`, `WEIR_TIMEOUTS_CONNECT` sets `timeouts.connect`. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** A file's text, or settings passed by a program. */
  readonly file?: SettingsFile | LoadedSettingsFile | undefined;
}

/** One effective setting, for `weir config`. Contains no secret. */
export interface SettingSource {
  /** The setting's path, for example `timeouts.connect`. */
  readonly name: string;
  readonly value: unknown;
  /** The readable form of a duration, such as `15s`. `value` holds the milliseconds. */
  readonly text?: string;
  /** Where the value came from, such as `--state-dir`, `WEIR_STATE_DIR`, `FILE:LINE` or `default`. */
  readonly source: string;
}

export interface ParsedSettings<T> {
  readonly settings: T;
  readonly sources: readonly SettingSource[];
  /** The source of a setting, for errors that are found later. */
  readonly placeOf: (path: readonly PropertyKey[]) => string;
}

/** Variables that only change a setting's default. Any other source, such as a join token, takes precedence. */
const DEFAULT_OVERRIDE_VARIABLES: Readonly<Record<string, string>> = {
  controlPlane: "WEIR_SERVER",
};

interface Given {
  readonly value: unknown;
  readonly source: string;
}

/**
 * Merges the sources: flag > WEIR_* > file > default. Unknown keys of the file are errors with a
 * suggestion; unknown variables are ignored, because they may belong to other programs.
 *
 * @param schema made strict at its top level; nested objects must be strict themselves.
 * @throws MeshError INVALID_ARGUMENT that lists every invalid setting with its source.
 */
export function parseSettings<T>(schema: z.ZodType<T>, raw: RawSettings): ParsedSettings<T> {
  const file = raw.file && ("values" in raw.file ? raw.file : readSettingsFile(raw.file, schema));
  const leaves = settingLeavesOf(schema);
  const merged = structuredClone(file?.values ?? {}) as Record<string, unknown>;
  const [places, standIns] = [new Map<string, string>(), new Map<string, string>()];
  for (const leaf of leaves) {
    const given = givenOf(leaf, raw);
    if (given === undefined) {
      const name = DEFAULT_OVERRIDE_VARIABLES[leaf.path.join(".")] ?? "";
      if (!raw.env[name] || valueAt(merged, leaf.path) !== undefined) continue;
      standIns.set(leaf.path.join("."), name);
      put(merged, leaf.path, convertSettingText(raw.env[name], leaf));
      continue;
    }
    places.set(leaf.path.join("."), given.source);
    put(merged, leaf.path, given.value);
  }
  const placeOf = (path: readonly PropertyKey[]): string => {
    const isInFile = file !== undefined && valueAt(file.values, path.slice(0, 1)) !== undefined;
    for (let length = path.length; length > 0; length--) {
      const place = places.get(path.slice(0, length).join("."));
      if (place !== undefined) return place;
    }
    return isInFile ? file.placeOf(path) : "default";
  };
  const strict =
    schema instanceof z.ZodObject ? (schema.strict() as unknown as z.ZodType<T>) : schema;
  const result = validate(strict, merged);
  const sourceOf = (path: readonly PropertyKey[]) => standIns.get(String(path[0])) ?? placeOf(path);
  if (result.mistakes !== undefined)
    throw settingsError(violationsOf(schema, result.mistakes), sourceOf);
  const sources = leaves.map((leaf) => {
    const { path } = leaf;
    const isSaid = valueAt(merged, path) !== undefined;
    const value = withoutSecrets(valueAt(result.data, path));
    const text = typeof value === "number" &&
      isDuration(leaf) && { text: formatExactDuration(value) };
    return { name: path.join("."), value, source: isSaid ? sourceOf(path) : "default", ...text };
  });
  return { settings: result.data, sources, placeOf };
}

/** Shorter names, such as WEIR_CA and WEIR_ID, are too similar to each other for typo detection. */
const MIN_GUESSED_LENGTH = 12;

/** Returns warnings for variables that look like misspelt settings. They may belong to another program. */
export function misspeltVariables(env: RawSettings["env"], settings: readonly string[]): string[] {
  const known = settings.map((name) => flagAndVariableNames(name.split(".")).variable);
  return Object.keys(env).flatMap((name) => {
    const isOwn = name.startsWith("WEIR_") && name.length >= MIN_GUESSED_LENGTH;
    const guess = isOwn ? closestWord(name, known) : undefined;
    return guess === undefined || guess === name
      ? []
      : `${name} is ignored; did you mean ${guess}?`;
  });
}

export interface SettingViolation {
  readonly path: readonly PropertyKey[];
  readonly description: string;
}

/** The maximum number of violations shown. More than a screenful usually means that the file is the wrong one. */
const MAX_SHOWN = 20;
const MAX_FIELD_CHARACTERS = 100;
/** Long enough for a description that lists all setting names. */
const MAX_DESCRIPTION_CHARACTERS = 600;

export function settingsError(
  violations: readonly SettingViolation[],
  placeOf: (path: readonly PropertyKey[]) => string,
): MeshError {
  const shown = violations.slice(0, MAX_SHOWN);
  const fields: FieldViolation[] = shown.map(({ path, description }) => ({
    field: truncateText(dotted(path), MAX_FIELD_CHARACTERS),
    description: truncateText(textWithoutSecrets(description), MAX_DESCRIPTION_CHARACTERS),
  }));
  const lines = fields.map(
    ({ field, description }, i) => `${placeOf(shown[i]?.path ?? [])}: ${field}: ${description}`,
  );
  if (violations.length > MAX_SHOWN)
    lines.push(`and ${violations.length - MAX_SHOWN} more; only the first ${MAX_SHOWN} are shown`);
  const message = `settings cannot be used:\n  ${lines.join("\n  ")}`;
  return new MeshError("INVALID_ARGUMENT", message, {
    violations: fields,
    ...errorDetailFor("INVALID_SETTINGS"),
  });
}

function givenOf(leaf: SettingLeaf, { flags, env }: RawSettings): Given | undefined {
  const { flag, variable } = flagAndVariableNames(leaf.path);
  const given = flags[flag.slice(2).replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())];
  if (given !== undefined) return { value: convertSettingText(given, leaf), source: flag };
  if (leaf.kind === "whole") return undefined;
  const text = env[variable];
  // Shells and compose files use an empty variable to mean "not set".
  if (text === undefined || text === "") return undefined;
  return { value: convertSettingText(text, leaf), source: variable };
}

/** Converts a flag's or variable's text to the setting's type. Invalid text is left for the schema to reject. */
function convertSettingText(given: unknown, { kind }: SettingLeaf): unknown {
  if (typeof given !== "string") return given;
  if (kind === "number" || kind === "switch") return parseNumberOrBoolean(given, kind);
  if (kind !== "list") return given;
  const parts = given.split(",").map((part) => part.trim());
  return parts.filter((part) => part !== "");
}

/** Sets a nested value. A scalar along the path is left for the schema to reject. */
function put(target: Record<string, unknown>, path: readonly string[], value: unknown): void {
  const [key, ...rest] = path;
  if (key === undefined) return;
  if (rest.length === 0) {
    target[key] = value;
    return;
  }
  const child = target[key] ?? {};
  target[key] = child;
  if (typeof child === "object") put(child as Record<string, unknown>, rest, value);
}

function valueAt(root: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>(
    (value, key) =>
      typeof value === "object" && value !== null
        ? (value as RawSettingValues)[String(key)]
        : undefined,
    root,
  );
}

function violationsOf(schema: z.ZodType, mistakes: readonly SchemaMistake[]): SettingViolation[] {
  return mistakes.map((mistake, i) => {
    if ("description" in mistake) return mistake;
    const advice =
      i < MAX_SHOWN ? unknownKeyAdvice(schema, mistake, { quote: "", listed: "known:" }) : "";
    return {
      path: [...mistake.path, mistake.unknownKey],
      description: `is not a setting; ${advice}`,
    };
  });
}

/** Formats a setting's path, for example `instances[0].ports[1].name`. */
function dotted(path: readonly PropertyKey[]): string {
  return path
    .map((step, i) => {
      if (typeof step === "number") return `[${step}]`;
      return i === 0 ? String(step) : `.${String(step)}`;
    })
    .join("");
}
