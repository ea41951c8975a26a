/** An HTTP message as a parser interpreted it. */
export interface ParsedHttpMessage {
  readonly method: string;
  readonly target: string;
  /** The response status, or 0 for a request. */
  readonly status: number;
  /** Header fields as pairs of lower-case name and value, in their original order. */
  readonly fields: readonly (readonly [string, string])[];
  /** The body decoded as Latin-1: one character per byte. */
  readonly body: string;
  /** Whether the parser reached the end of the message. */
  readonly isWhole: boolean;
}

/** The result of parsing a byte sequence. */
export interface HttpParseResult {
  readonly messages: readonly ParsedHttpMessage[];
  /** The reason that parsing stopped; `""` if the parser needs more input or has consumed all input. */
  readonly fault: string;
}

/** Formats a message as text for comparison and display. */
export function formatParsedMessage({
  method,
  target,
  status,
  fields,
  body,
  isWhole,
}: ParsedHttpMessage): string {
  const lines = fields.map(([name, value]) => `${name}: ${value}`);
  const first = status === 0 ? `${method} ${target}` : String(status);
  return [first, ...lines, "", body, isWhole ? "" : "..."].join("\n");
}
