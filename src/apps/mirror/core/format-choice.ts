import { ENTRY_FORMATS, recognizeFormat } from "./entry-formats.ts";
import {
  earlierEntries,
  exportedEntries,
  isMirrorEntry,
  type MirroredService,
  type StoredEntries,
} from "./mirrored-service.ts";
import type { EntryFormat } from "./stored-instance.ts";

/** The format to write to a folder, or the reason why the mirror writes nothing there. */
export type FormatChoice =
  | {
      readonly format: EntryFormat;
      /** Whether neither a flag nor an entry supports the choice. */
      readonly isAssumed?: boolean;
      readonly refusal?: undefined;
    }
  | { readonly format?: undefined; readonly refusal: string };

const { curator, spring, dubbo } = ENTRY_FORMATS;

/** Dubbo's interface-level discovery uses percent-encoded URLs as node names. */
const ENCODED_URL = /^\w+%3A%2F%2F/;

/**
 * Chooses the format that a folder's consumers read, from the entries that its applications wrote.
 * @param former the last choice that was not assumed; it outlasts the migration of the folder's last application
 * @param wasAssumed whether the mirror has already assumed a format for the folder
 */
export function chooseFormat(
  mirrored: MirroredService,
  entries: StoredEntries,
  former: EntryFormat | undefined,
  wasAssumed = false,
): FormatChoice {
  const { format: configured, isFormatGiven = false, path } = mirrored;
  if (configured.isSoleFormat) return { format: configured };
  const foreign = new Map([...entries].filter(([name]) => !isMirrorEntry(name)));
  const names = [...foreign.keys()];
  if (names.some((name) => ENCODED_URL.test(name)))
    return {
      refusal: "Dubbo's interface-level discovery is not supported; mirror /services/APPLICATION",
    };
  const written = [exportedEntries(mirrored, entries), earlierEntries(mirrored, entries)];
  const own = written.flatMap((some) => [...formatsIn(configured, some).keys()]);
  const candidates = [former, ...own, isFormatGiven ? configured : undefined];
  const established = candidates.find((one) => one !== undefined && isAllowed(mirrored, one));
  const used = formatsIn(configured, foreign);
  // The mirror's own entries in the default format prove nothing, because they may stem from an assumption.
  const isProven = isFormatGiven || former !== undefined || established !== configured;
  // A stray entry must not remove the instances that consumers already depend on.
  if (established !== undefined && (used.has(established) || (used.size === 0 && isProven)))
    return { format: established };
  if (used.size > 0) return chooseAmong(mirrored, used);
  const [unknown] = names;
  if (unknown === undefined || established !== undefined || wasAssumed)
    return { format: configured, isAssumed: true };
  return {
    refusal: `${path}/${unknown} has an unknown format; check the path, or set --format if that entry is not an instance`,
  };
}

function chooseAmong(
  mirrored: MirroredService,
  used: ReadonlyMap<EntryFormat, string>,
): FormatChoice {
  const [format] = used.keys();
  if (used.size === 1 && format !== undefined && isAllowed(mirrored, format)) return { format };
  const found = [...used].map(
    ([{ name }, entry]) => `${mirrored.path}/${entry} has the format ${name}`,
  );
  return { refusal: `${found.join(", and ")}; set --format to the format that the consumers read` };
}

function isAllowed({ format, isFormatGiven }: MirroredService, other: EntryFormat): boolean {
  if (format === curator && (other === spring || other === dubbo)) return true;
  // The prefix is part of the mirror's entry names, so it cannot change while the mirror runs.
  return isFormatGiven ? other === format : other.prefix === format.prefix;
}

/** Returns the formats of the entries, each with the name of one entry. */
function formatsIn(configured: EntryFormat, entries: StoredEntries): Map<EntryFormat, string> {
  const formats = new Map<EntryFormat, string>();
  for (const [name, value] of entries) {
    const format = recognizeFormat(configured, name, value);
    if (format !== undefined) formats.set(format, name);
  }
  // Spring and Dubbo write Curator nodes too, and their payload determines what consumers expect.
  if (formats.has(spring) || formats.has(dubbo)) formats.delete(curator);
  return formats;
}
