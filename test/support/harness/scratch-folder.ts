import { Fixture } from "./fixture.ts";

/** An empty folder that is removed when the test and its processes have ended. */
export function scratchFolder(): string {
  return Fixture.current.newFolder();
}
