/** The Go half of the xds bench: a server made with go-control-plane, and the client of both servers. */
import { ownGoProgram } from "../go-program.ts";

/** @returns the binary. @throws Error that names the fix. */
export function xdsProgram(): Promise<string> {
  return ownGoProgram("xds/go");
}
