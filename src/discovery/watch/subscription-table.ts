import type { ServiceKey } from "../../shared/core/names.ts";

/** Up to this many subscriptions, which covers most agents, a list is used because it is smaller than a Map. */
const MAX_LISTED = 16;

interface Keyed {
  readonly view: { readonly key: ServiceKey };
}

/** A stream's subscriptions by service. With ten subscriptions, it uses 400 bytes less than a Map. */
export class SubscriptionTable<Member extends Keyed> {
  #list: Member[] = [];
  #byKey: Map<ServiceKey, Member> | undefined;

  get size(): number {
    return this.#byKey?.size ?? this.#list.length;
  }

  get(key: ServiceKey): Member | undefined {
    if (this.#byKey !== undefined) return this.#byKey.get(key);
    return this.#list.find(({ view }) => view.key === key);
  }

  has(key: ServiceKey): boolean {
    return this.get(key) !== undefined;
  }

  /** @param subscription must be for a service that is not in the table yet */
  add(subscription: Member): void {
    if (this.#byKey === undefined && this.#list.length === MAX_LISTED) {
      this.#byKey = new Map(this.#list.map((each) => [each.view.key, each]));
      this.#list = [];
    }
    if (this.#byKey === undefined) this.#list.push(subscription);
    else this.#byKey.set(subscription.view.key, subscription);
  }

  delete(subscription: Member): void {
    if (this.#byKey === undefined) this.#list = this.#list.filter((each) => each !== subscription);
    else this.#byKey.delete(subscription.view.key);
  }

  values(): Iterable<Member> {
    return this.#byKey?.values() ?? this.#list;
  }

  keys(): ServiceKey[] {
    return Array.from(this.values(), ({ view }) => view.key);
  }
}
