/** The operator's log. `fields` come before the message, as in pino. */
export interface Log {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;

  /** Logs a finished request, in formats that have special field names for requests. Default: `info`. */
  request?(fields: RequestFields, message: string): void;
}

export interface RequestFields {
  readonly method: string;
  /** The host as the client sent it, including any port. */
  readonly host: string;
  /** The request path, without the query string. */
  readonly path: string;
  /** `NAMESPACE/SERVICE`. */
  readonly service: string | undefined;
  readonly endpoint: string | undefined;
  /** The HTTP status; 0 if there was no response. */
  readonly status: number;
  readonly bytes: number;
  readonly ms: number;
  readonly attempts: number;
  /** Flags that show why no response was relayed and whether the request was retried; `""` if neither applies. */
  readonly flags: string;
  /** `inbound` for a request to an instance of this agent. */
  readonly direction?: "inbound" | "outbound";
  /** This and the following fields are documented in `AccessRecord`. */
  readonly outcome?: string | undefined;
  readonly refusedBy?: string | undefined;
  readonly grpcCode?: string | undefined;
  readonly operation?: string | undefined;
  readonly rule?: string | undefined;
  readonly client?: string | undefined;
  readonly caller?: string | undefined;
  readonly userAgent?: string | undefined;
  readonly requestId?: string | undefined;
  /** The trace id from the client's `traceparent` header, if any. */
  readonly traceId: string | undefined;
  readonly spanId: string | undefined;
}

type LogMethod = Exclude<keyof Log, "request">;

/** Passes every line to `write`, except those of the access log, which go to `log` directly. */
export function interceptLog(
  log: Log,
  write: (level: LogMethod, fields: object, message: string) => void,
): Log {
  return {
    debug: (fields, message) => write("debug", fields, message),
    info: (fields, message) => write("info", fields, message),
    warn: (fields, message) => write("warn", fields, message),
    error: (fields, message) => write("error", fields, message),
    ...(log.request && { request: log.request.bind(log) }),
  };
}
