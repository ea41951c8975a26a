import { Fixture } from "../harness/fixture.ts";
import { LoadLoop, type Pace, type Send } from "./load-loop.ts";

/** Starts a load, which stops sending at the latest when the fixture closes. */
export function startLoadLoop<Answer>(
  pace: Pace,
  send: Send<Answer>,
  fixture = Fixture.current,
): LoadLoop<Answer> {
  const load = new LoadLoop(pace, send);
  fixture.defer(() => void load.stop());
  return load;
}
