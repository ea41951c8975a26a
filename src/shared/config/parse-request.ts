import type { z } from "zod";
import { invalidArgument } from "../core/violations.ts";

/**
 * @param whole the field's name if the whole value is wrong
 * @throws MeshError INVALID_ARGUMENT that names the invalid fields
 */
export function parseRequest<T>(schema: z.ZodType<T>, value: unknown, whole = ""): T {
  const { data, error } = schema.safeParse(value);
  if (error === undefined) return data;
  throw invalidArgument(
    error.issues.map(({ path, message }) => ({
      field: path.length === 0 ? whole : path.join("."),
      description: message,
    })),
  );
}
