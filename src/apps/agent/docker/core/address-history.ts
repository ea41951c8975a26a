import type { AddressHolder, KnownContainer } from "./projects.ts";

/** Remembers each project's last holder of each address, because clients such as nginx never resolve a name again. */
export class AddressHistory {
  #holders: AddressHolder[] = [];

  get all(): readonly AddressHolder[] {
    return this.#holders;
  }

  /** Returns the holders of an address, the latest first. */
  of(address: string): AddressHolder[] {
    return this.#holders.filter(({ container }) => container.address === address);
  }

  /** Forgets a holder when its project has no container left that could have resolved it. */
  update(containers: readonly KnownContainer[], nowMs: number): void {
    const current = containers
      .filter(({ container }) => container.address !== "")
      .map(({ container, membership }) => ({
        container,
        membership,
        heldUntilMs: Number.POSITIVE_INFINITY,
      }));
    const byProject = Map.groupBy(current, ({ container }) => container.project);
    const former = this.#holders
      .map((one) => ({ ...one, heldUntilMs: Math.min(one.heldUntilMs, nowMs) }))
      .filter(({ container: { project, address }, heldUntilMs }) => {
        const own = byProject.get(project) ?? [];
        return (
          !own.some(({ container }) => container.address === address) &&
          own.some(({ container }) => container.startedAtMs <= heldUntilMs)
        );
      });
    this.#holders = [...current, ...former];
  }
}
