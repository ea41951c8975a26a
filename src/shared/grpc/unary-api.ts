export interface MethodOptions {
  /** Converts the method's argument to the request message. */
  write?(request: never): object;
  /** Converts the response message to the method's result. */
  read?(response: never): unknown;
  /** Computes the timeout for a method that is expected to block. */
  timeoutMs?(request: never): number;
  /** Overrides the page size, for listings with large items. */
  readonly pageSize?: number;
}

/** A request message without its paging fields. Collections are read-only, because encoders do not modify them. */
type RequestOf<Message> = {
  readonly [Field in keyof Message as Exclude<
    Field,
    "pageSize" | "pageToken"
  >]: Message[Field] extends Map<infer Key, infer Value>
    ? ReadonlyMap<Key, Value>
    : Message[Field] extends (infer Item)[]
      ? readonly Item[]
      : Message[Field];
};

type MethodApi<Method, Options> = Method extends {
  requestSerialize(request: infer Request): unknown;
  responseDeserialize(bytes: never): infer Response;
}
  ? (
      request: Options extends { write(request: infer Value): object } ? Value : RequestOf<Request>,
      timeoutMs?: number,
    ) => Promise<
      Options extends { read(response: never): infer Value }
        ? Value
        : Omit<Response, "nextPageToken">
    >
  : never;

/** The unary methods of a generated service definition, as promises. A listing returns all its pages as one response. */
export type UnaryApi<Definition, Options = unknown> = {
  readonly [Name in keyof Definition as Definition[Name] extends { responseStream: false }
    ? Name
    : never]: MethodApi<Definition[Name], Name extends keyof Options ? Options[Name] : unknown>;
};
