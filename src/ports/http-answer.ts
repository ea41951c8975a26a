/** What a page or a call by HTTP answers. */
export interface HttpAnswer<Body = unknown> {
  readonly status: number;
  /** A text is sent as it is, anything else as JSON. */
  readonly body: Body;
  /** `text/plain` for a text unless said otherwise. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}
