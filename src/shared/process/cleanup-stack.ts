import { abortable } from "../timing/abortable.ts";

/**
 * Collects the cleanup steps of everything that a program opens. A failed start and a normal stop run the same steps,
 * so their cleanup cannot differ.
 */
export class CleanupStack {
  /** Aborting this signal interrupts startup. */
  readonly signal: AbortSignal | undefined;
  readonly #cleanups: (() => unknown)[] = [];
  #closed: Promise<void> | undefined;

  constructor(signal?: AbortSignal) {
    this.signal = signal;
  }

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  /**
   * Runs one start-up step, and registers its cleanup. A step that fails must close whatever it has opened.
   * @throws the step's error, or the reason of `signal` if the start was interrupted
   */
  async open<Resource>(
    open: () => Resource | Promise<Resource>,
    close: (resource: Resource) => unknown,
  ): Promise<Resource> {
    const resource = await open();
    this.defer(() => close(resource));
    this.signal?.throwIfAborted();
    return resource;
  }

  /**
   * Waits for a slow step whose cleanup is already registered, and stops waiting if the start is interrupted.
   * @throws the step's error, or the reason of `signal`
   */
  async waitFor(step: Promise<unknown>): Promise<void> {
    await abortable(step, this.signal);
    this.signal?.throwIfAborted();
  }

  /**
   * Runs all cleanups once, in reverse order of registration. A failing cleanup does not prevent the others.
   * @throws the first error of a cleanup
   */
  readonly close = (): Promise<void> => {
    this.#closed ??= this.#run();
    return this.#closed;
  };

  async #run(): Promise<void> {
    const errors: unknown[] = [];
    for (const cleanup of this.#cleanups.splice(0).reverse()) {
      try {
        await cleanup();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}

/** Starts a program with a new cleanup stack. If the start fails or is interrupted, runs the cleanups and rethrows. */
export async function startWithCleanup<Running>(
  signal: AbortSignal | undefined,
  start: (cleanup: CleanupStack) => Promise<Running>,
): Promise<Running> {
  const cleanup = new CleanupStack(signal);
  try {
    signal?.throwIfAborted();
    return await start(cleanup);
  } catch (error) {
    // The user needs the cause of the failed start, so an error of the cleanup must not replace it.
    await cleanup.close().catch(() => undefined);
    // Report the interruption rather than the error that it caused in a step.
    signal?.throwIfAborted();
    throw error;
  }
}
