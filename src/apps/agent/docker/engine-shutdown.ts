import type { Clock } from "../../../shared/timing/clock.ts";
import { waitForEvent } from "../../../shared/timing/wait-for-event.ts";
import { SIGNAL } from "./core/container.ts";
import type { ContainerDependencies, ManagedContainer } from "./managed-container.ts";

/** An engine that does not respond within this time, while the agent stops, is taken to shut down. */
const RESPONSE_MS = 1_000;

/** The longest time by which Docker's stop of a container follows its stop of the agent. */
export const STOP_LAG_MS = 3_000;

interface ObservedContainers {
  readonly all: readonly ManagedContainer[];
  observe(listener: () => void): void;
}

/** Call when the agent stops. */
export function isDockerStopping({
  clock,
  engine,
}: Pick<ContainerDependencies, "clock" | "engine">): Promise<boolean> {
  const verdict = Promise.withResolvers<boolean>();
  const giveUp = (): void => verdict.resolve(true);
  engine.negotiate().then(() => verdict.resolve(false), giveUp);
  return verdict.promise.finally(clock.after(RESPONSE_MS, giveUp));
}

/** Waits for every stop of Docker's shutdown that needs a signal from the agent. */
export async function completeShutdownStops(
  containers: ObservedContainers,
  clock: Clock,
): Promise<void> {
  for (const one of containers.all) one.noteDockerStopping();
  if (!containers.all.some(awaitsStop)) return;
  await waitForEvent(clock, STOP_LAG_MS, (done) => {
    containers.observe(() => {
      if (!containers.all.some(awaitsStop)) done();
    });
  });
}

function awaitsStop({
  container: { pid, state, stopSignal },
  isStopping,
}: ManagedContainer): boolean {
  return pid > 0 && state === "running" && stopSignal === SIGNAL.cont && !isStopping;
}
