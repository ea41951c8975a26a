import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { FormatChoice } from "./format-choice.ts";
import {
  foreignEntries,
  isMirrorEntry,
  isMirrored,
  type MirroredService,
  type StoredEntries,
  storedInstanceOf,
  whyUnwritable,
} from "./mirrored-service.ts";

/** Something that the mirror cannot copy faithfully. */
export interface MirrorProblem {
  /** The path of the entry or folder in the external registry. */
  readonly path: string;
  readonly message: string;
}

export function unreadableEntries(from: MirroredService, entries: StoredEntries): MirrorProblem[] {
  const read = new Set(foreignEntries(from, entries).map(({ name }) => name));
  return [...entries.keys()]
    .filter((name) => !isMirrorEntry(name) && !read.has(name))
    .map((name) => ({
      path: `${from.path}/${name}`,
      message: "cannot read this entry as an instance, so it is not imported",
    }));
}

export function importProblems(from: MirroredService, entries: StoredEntries): MirrorProblem[] {
  return foreignEntries(from, entries).flatMap(({ name, omittedKeys, isTls }) =>
    problemsAt(`${from.path}/${name}`, [
      omittedKeys &&
        `metadata that exceeds the limits of labels is not imported: ${omittedKeys.join(", ")}`,
      isTls &&
        "this instance accepts only TLS; its service needs a BackendTls for a private CA, and for Envoy if the port is TCP; gRPC xDS clients and HAProxy need TLS in their own configuration",
    ]),
  );
}

export function exportProblems(
  to: MirroredService,
  choice: FormatChoice,
  endpoints: readonly Endpoint[],
): MirrorProblem[] {
  if (choice.format === undefined)
    return [{ path: to.path, message: `refusing to write to this path: ${choice.refusal}` }];
  const { format, isAssumed } = choice;
  const assumption = `no entry shows the format of this path; assuming ${format.name}. Set --format if the consumers read another format`;
  const ofInstances = endpoints
    .filter((endpoint) => !isMirrored(to, endpoint))
    .flatMap((endpoint) => {
      const instance = storedInstanceOf({ ...to, format }, endpoint);
      const refusal = whyUnwritable({ ...to, format }, endpoint);
      return problemsAt(`${to.path}/${to.mark}${endpoint.id}`, [
        refusal && `refusing to write this instance: ${refusal}`,
        format.whyIncomplete?.(instance),
      ]);
    });
  return [...problemsAt(to.path, [isAssumed && assumption]), ...ofInstances];
}

function problemsAt(
  path: string,
  messages: readonly (string | false | undefined)[],
): MirrorProblem[] {
  return messages.flatMap((message) => (message ? [{ path, message }] : []));
}
