import { MeshError } from "./mesh-error.ts";

/** Thrown for stored data that a later release wrote. The data is intact, and must never be moved or replaced. */
export class LaterFormatError extends MeshError {
  /**
   * @param what names the file or value
   * @param remedy how to continue with this release
   */
  constructor(what: string, found: number, known: number, remedy: string) {
    super(
      "STORAGE_FAILED",
      `${what} was written by a later release of Weir (format ${found}; this release reads up to ${known}) and is left untouched. Run that release, or ${remedy}`,
    );
  }
}
