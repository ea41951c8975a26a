/** How a method of the client differs from its generated messages. */
export interface MethodOptions {
  /** Makes the request's message. */
  write?(request: never): object;
  /** Converts the response's message. */
  read?(response: never): unknown;
  /** For a method that waits on purpose. */
  timeoutMs?(request: never): number;
  /** For a listing with large items. */
  readonly pageSize?: number;
}

/** Encoders only read a request's collections. */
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
