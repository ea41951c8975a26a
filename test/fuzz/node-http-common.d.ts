/** Types for the parts of Node's internal HTTP parser that tests use. Node publishes no types for it. */
declare module "node:_http_common" {
  type Callback = (...args: never[]) => unknown;

  class HTTPParser {
    static readonly REQUEST: number;
    static readonly RESPONSE: number;
    static readonly kOnHeaders: number;
    static readonly kOnHeadersComplete: number;
    static readonly kOnBody: number;
    static readonly kOnMessageComplete: number;
    static readonly kLenientNone: number;
    [event: number]: Callback;
    initialize(type: number, resource: object, maxHeadBytes: number, leniency: number): void;
    /** @returns the number of bytes parsed, or the parse error. */
    execute(bytes: Uint8Array): number | Error;
  }

  const common: { readonly HTTPParser: typeof HTTPParser; readonly methods: readonly string[] };
  export = common;
}
