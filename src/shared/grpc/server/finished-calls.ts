import { status as Code } from "@grpc/grpc-js";

export interface FinishedCallCount {
  /** The full method name, such as `weir.v1.RegistryService/Register`. */
  readonly method: string;
  /** The name of the gRPC status, such as `OK` or `INVALID_ARGUMENT`. */
  readonly code: string;
  readonly count: number;
}

/** Counts one finished call. The function is created once per method, so that counting costs one addition. */
export type CountFinishedCall = (code: Code) => void;

/** gRPC's statuses are the numbers 0 to 16. Source: google/rpc/code.proto. */
const CODE_COUNT = 17;

/** Counts finished calls by method and status. Only served methods count, so arbitrary paths cannot add rows. */
export class FinishedCallCounter {
  readonly #methods = new Map<string, Float64Array>();

  /** Returns the counter of a method. @param path the request path, such as `/weir.v1.RegistryService/Register` */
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
