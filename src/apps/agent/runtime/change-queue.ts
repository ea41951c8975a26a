import { addressesOverlap } from "../../../shared/core/host-port.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ListenerSpec } from "../../../shared/listener/listener.ts";
import { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { ConfigChange, ReleasedPort } from "./change.ts";

export interface StartChangeOptions {
  /** Whether to share the ports with the running process that has bound them. */
  readonly takeOver: boolean;
  /** Cancels the configuration change, unless it is already committed. */
  readonly signal?: AbortSignal | undefined;
}

/** Applies the configuration changes of one process, one at a time. A change takes effect completely or not at all. */
export class ChangeQueue {
  readonly #changes = new SerialQueue();
  #decided: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /**
   * Prepares and commits a configuration change. Resolves when the removed components have shut down.
   * @param plan registers the steps of the change
   * @param start the options for the initial configuration; omitted for a reload
   * @throws the error of a failed preparation step, after all preparation steps were undone
   */
  apply<Result>(
    plan: (change: ConfigChange) => Result | Promise<Result>,
    start?: StartChangeOptions,
  ): Promise<Result> {
    return this.#changes.run(async () => {
      const committed = this.#commit(plan, start);
      this.#decided = settled(committed);
      const { result, retirements } = await committed;
      await Promise.all(retirements.map(async (step) => step()));
      return result;
    });
  }

  /** Rejects all uncommitted configuration changes, and resolves when no change is being prepared. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#decided;
  }

  async #commit<Result>(
    plan: (change: ConfigChange) => Result | Promise<Result>,
    start: StartChangeOptions | undefined,
  ): Promise<{ result: Result; retirements: readonly (() => unknown)[] }> {
    const preparations: (() => unknown)[] = [];
    const commits: (() => void)[] = [];
    const retirements: (() => unknown)[] = [];
    const offers: ReleasedPort[] = [];
    const inherited: string[] = [];
    const rollback = new CleanupStack();
    const committed = Promise.withResolvers<void>();
    const checkWanted = (): void => {
      start?.signal?.throwIfAborted();
      if (this.#isClosed) throw new MeshError("DRAINING", "the agent is stopping");
    };
    const change: ConfigChange = {
      bind: { takeOver: start?.takeOver, serveAfter: committed.promise },
      isStart: start !== undefined,
      checkWanted,
      onPrepare: (step) => void preparations.push(step),
      onRollback: (step) => rollback.defer(step),
      onCommit: (step) => void commits.push(step),
      onRetire: (step) => void retirements.push(step),
      offer: (offer) => void offers.push(offer),
      inherit(spec) {
        const taken = offers.filter(({ addresses }) =>
          addresses.some((one) => addressesOverlap(one, spec.address)),
        );
        if (taken.length === 0) return false;
        checkInheritance(spec, taken, inherited);
        inherited.push(spec.address);
        for (const offer of taken) if (offer.inboundOf === undefined) commits.push(offer.handOver);
        return true;
      },
    };
    let result: Result;
    try {
      checkWanted();
      result = await plan(change);
      for (const step of preparations) {
        checkWanted();
        await step();
      }
      checkWanted();
    } catch (error) {
      await rollback.close().catch(() => undefined);
      throw error;
    }
    for (const step of commits) step();
    committed.resolve();
    return { result, retirements };
  }
}

/** Awaits `work` and discards its result. A retained result would keep removed components in memory. */
async function settled(work: Promise<unknown>): Promise<void> {
  await work.catch(() => undefined);
}

/**
 * Checks that a listener may take over a released port, because the kernel would not report an address conflict.
 * @throws MeshError
 */
function checkInheritance(
  { address, inboundOf }: ListenerSpec,
  offers: readonly ReleasedPort[],
  inherited: readonly string[],
): void {
  if (inherited.some((other) => addressesOverlap(other, address)))
    throw new MeshError(
      "INVALID_ARGUMENT",
      `two listeners have the address ${address}; choose another port for one of them`,
    );
  const used = offers.find(
    (offer) => offer.inboundOf !== undefined && offer.inboundOf !== inboundOf,
  );
  if (used !== undefined)
    throw new MeshError(
      "INVALID_ARGUMENT",
      `callers of ${used.inboundOf} use the inbound port ${address} until its instance has drained; release the port in one reload, and reuse it in the next`,
    );
}
