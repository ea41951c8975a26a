export interface HttpAnswer<Body = unknown> {
  readonly status: number;
  /** A string is sent unchanged, and any other value as JSON. */
  readonly body: Body;
  /** Defaults to `text/plain` for a string body. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}
