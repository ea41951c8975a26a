import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { RetriedSave } from "../shared/timing/retried-save.ts";
import type { AgentSnapshot, AgentSnapshotStore } from "./last-known-good.ts";

const SAVE_FAILED =
  "cannot save the known endpoints; if this agent restarts while no control plane is reachable, its requests fail";

/** Keeps the last-known-good file up to date with the agent's endpoints. Call `saveLater` after each change. */
export function createEndpointSaver(options: {
  readonly store: AgentSnapshotStore;
  readonly clock: Clock;
  readonly log: Log;
  readonly content: () => AgentSnapshot;
}): RetriedSave {
  const { store, clock, log, content } = options;
  const onFailure = (error: Error): void => log.warn({ error: String(error) }, SAVE_FAILED);
  return new RetriedSave(
    clock,
    () => store.save(content()),
    onFailure,
    () => store.close?.(),
  );
}
