import { MeshError } from "./mesh-error.ts";

/** Stored data that a later release wrote. It is not damaged, so it must never be set aside or replaced. */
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
