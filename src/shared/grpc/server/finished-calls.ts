import { status as Code } from "@grpc/grpc-js";

export interface FinishedCallCount {
  /** The full method name, such as `weir.v1.RegistryService/Register`. */
  readonly method: string;
  /** `OK`, `INVALID_ARGUMENT`... */
  readonly code: string;
  readonly count: number;
}

/** Counts a finished call of one method. Made once per method, so that a call costs one addition. */
export type CountFinishedCall = (code: Code) => void;

/** gRPC's statuses are the numbers 0 to 16. Source: google/rpc/code.proto. */
const CODE_COUNT = 17;

/** Only served methods are counted, so requests for arbitrary paths cannot add rows. */
export class FinishedCalls {
  readonly #methods = new Map<string, Float64Array>();

  /** @param path as on the wire, `/weir.v1.RegistryService/Register` */
  of(path: string): CountFinishedCall {
    const method = path.slice(1);
    const counts = this.#methods.get(method) ?? new Float64Array(CODE_COUNT);
    this.#methods.set(method, counts);
    return (code) => {
      counts[code] = (counts[code] ?? 0) + 1;
    };
  }

  list(): FinishedCallCount[] {
    const rows = ([method, counts]: [string, Float64Array]): FinishedCallCount[] =>
      [...counts].flatMap((count, code) =>
        count === 0 ? [] : [{ method, code: Code[code] ?? "UNKNOWN", count }],
      );
    return [...this.#methods].flatMap(rows);
  }
}
