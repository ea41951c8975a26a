import type { z } from "zod";
import { coerceToSchemaTypes } from "./typed-values.ts";
import { readYaml, unreadableFileError } from "./yaml-reader.ts";

export interface SettingsFile {
  /** The path as the user typed it, for error messages. */
  readonly path: string;
  readonly text: string;
}

export type RawSettingValues = Readonly<Record<string, unknown>>;

export interface LoadedSettingsFile {
  readonly values: RawSettingValues;
  /** Returns `FILE:LINE` of a setting, or of its nearest enclosing mapping. */
  readonly placeOf: (path: readonly PropertyKey[]) => string;
}

/** @throws MeshError INVALID_ARGUMENT when the text is not one YAML mapping. */
export function readSettingsFile(
  { path, text }: SettingsFile,
  schema: z.ZodType,
): LoadedSettingsFile {
  const [document, second] = readYaml(path, text);
  if (second !== undefined)
    throw unreadableFileError(`${path} has several documents; remove the line "---" between them`);
  const values = coerceToSchemaTypes(document?.content, schema) ?? {};
  if (typeof values !== "object" || Array.isArray(values)) {
    throw unreadableFileError(`${path} must contain settings, one "name: value" per line`);
  }
  return {
    values: values as RawSettingValues,
    placeOf: (at) => `${path}:${document?.lineOf(at) ?? 1}`,
  };
}
