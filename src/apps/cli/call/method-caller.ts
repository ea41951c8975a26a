/** One call of a gRPC method whose schema is found at run time. */
export interface MethodCall {
  /** `Get`, `OrderService/Get` or `orders.v1.OrderService/Get`. */
  readonly method: string;
  /** The request as JSON, in protobuf's JSON mapping: a duration is `"3s"`. */
  readonly message: string;
  /** The `.proto` files that define the method. If empty, server reflection is used. */
  readonly protoFiles: readonly string[];
  /** Request metadata. Values whose name ends with `-bin` are base64. */
  readonly metadata: readonly (readonly [name: string, value: string])[];
  /** `undefined` for no timeout. */
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal;
}

export interface CallStatus {
  /** The name of a gRPC status: `OK`, `NOT_FOUND`, ... */
  readonly status: string;
  readonly message: string;
}

/** Calls methods of one service; balancing picks the endpoint of each call. */
export interface MethodCaller {
  /**
   * @param onAnswer receives each response as JSON; a streaming method sends several.
   * @throws MeshError when nothing was sent: INVALID_ARGUMENT for an unknown method or field,
   *   UNIMPLEMENTED for a service without reflection.
   */
  call(call: MethodCall, onAnswer: (message: unknown) => void): Promise<CallStatus>;
  close(): Promise<void>;
}
