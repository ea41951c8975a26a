/** The operator's log. `fields` come before the message, as in pino. */
export interface Log {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;

  /** A request that ended, for formats with names of their own for its fields. Default: `info`. */
  request?(fields: RequestFields, message: string): void;
}

/** A line of the access log. */
export interface RequestFields {
  readonly method: string;
  /** As the client sent it, port included. */
  readonly host: string;
  /** Without its query. */
  readonly path: string;
  /** `NAMESPACE/SERVICE`. */
  readonly service: string | undefined;
  readonly endpoint: string | undefined;
  /** 0 without a response. */
  readonly status: number;
  readonly bytes: number;
  readonly ms: number;
  readonly attempts: number;
  /** Why no response was relayed, and whether it was tried again; `""` for neither. */
  readonly flags: string;
  /** `inbound` for a request to an instance of this agent. */
  readonly direction?: "inbound" | "outbound";
  /** From here on as in `AccessRecord`. */
  readonly outcome?: string | undefined;
  readonly refusedBy?: string | undefined;
  readonly grpcCode?: string | undefined;
  readonly operation?: string | undefined;
  readonly rule?: string | undefined;
  readonly client?: string | undefined;
  readonly caller?: string | undefined;
  readonly userAgent?: string | undefined;
  readonly requestId?: string | undefined;
  /** Of the client's `traceparent`, if it sent one. */
  readonly traceId: string | undefined;
  readonly spanId: string | undefined;
}
