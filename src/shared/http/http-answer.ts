export interface HttpAnswer<Body = unknown> {
  readonly status: number;
  /** A string, a Buffer or a `StreamedText` is sent unchanged, and any other value as JSON. */
  readonly body: Body;
  /** Defaults to `text/plain` for a string body. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A long body that an admin port makes while it sends it, and only as fast as the client reads. It needs a `contentType`. */
export class StreamedText {
  readonly pieces: Iterable<string>;

  constructor(pieces: Iterable<string>) {
    this.pieces = pieces;
  }
}
