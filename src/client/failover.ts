import { MeshError } from "../core/model/mesh-error.ts";
import { allFailed, isTransient } from "../core/model/transient-error.ts";
import type { ControlPlaneApi } from "../ports/control-plane-api.ts";

/** Methods whose repetition is harmless. Any other one may have been applied when its response was lost. */
const REPEATABLE = /^(list|get|history|detail|explain|review|status|drain|undrain|wait|setWeight)/;

/** The replica refused the call without applying it. */
const NOT_APPLIED: ReadonlySet<string> = new Set(["DRAINING", "NOT_SYNCED"]);

type Call = (api: ControlPlaneApi) => Promise<unknown>;

/** One API over several replicas: calls go to the first that responds, and stay there until it fails. */
export function withFailover(replicas: readonly ControlPlaneApi[]): ControlPlaneApi {
  const [first] = replicas;
  if (first === undefined) throw new MeshError("INVALID_ARGUMENT", "no control plane is named");
  if (replicas.length === 1) return first;
  const failover = new Failover(replicas);
  // A proxy, so that every present and future method fails over, those of nested APIs too.
  const forward = <Part extends object>(part: (api: ControlPlaneApi) => Part): Part =>
    new Proxy(part(first), {
      get(target, name: string) {
        const member: unknown = Reflect.get(target, name);
        if (name === "close") return () => void replicas.map((api) => api.close());
        if (typeof member === "object")
          return forward((api) => Reflect.get(part(api), name) as object);
        if (typeof member !== "function") return member;
        return (...args: unknown[]) =>
          failover.call(
            (api) => Reflect.apply(Reflect.get(part(api), name) as Call, part(api), args),
            REPEATABLE.test(name),
          );
      },
    });
  return forward((api) => api);
}

class Failover {
  readonly #replicas: readonly ControlPlaneApi[];
  /** The replica of the last successful call. */
  #current: ControlPlaneApi | undefined;

  constructor(replicas: readonly ControlPlaneApi[]) {
    this.#replicas = replicas;
  }

  async call(call: Call, isRepeatable: boolean): Promise<unknown> {
    const current = this.#current;
    const others = this.#replicas.filter((api) => api !== current);
    const failures: MeshError[] = [];
    for (const api of current === undefined ? others : [current, ...others]) {
      const outcome = await attempt(api, call, isRepeatable, api === current);
      this.#current = "failure" in outcome ? undefined : api;
      if (!("failure" in outcome)) return outcome.response;
      failures.push(outcome.failure);
    }
    throw allFailed(failures);
  }
}

/** @returns a failure when another replica may be tried. @throws all other errors */
async function attempt(
  api: ControlPlaneApi,
  call: Call,
  isRepeatable: boolean,
  hasResponded: boolean,
): Promise<{ readonly response: unknown } | { readonly failure: MeshError }> {
  // Probed first, so that a dead replica is never sent a change, and a frozen one does not cost the deadline of a drain.
  const failure = hasResponded && isRepeatable ? undefined : await whyAway(api);
  if (failure !== undefined) return { failure };
  try {
    return { response: await call(api) };
  } catch (error) {
    if (isTransient(error) && (isRepeatable || NOT_APPLIED.has(error.code)))
      return { failure: error };
    throw error;
  }
}

/** @returns `undefined` when the replica responds, even with a refusal. */
export async function whyAway(api: ControlPlaneApi): Promise<MeshError | undefined> {
  try {
    // It needs no right, so the audit log gets no refusal.
    await api.rights.getCaller({});
    return undefined;
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    return isTransient(error) ? error : undefined;
  }
}
