/**
 * The ALPN protocol by which an agent carries many HTTP/1.1 connections to another agent on one TLS connection
 * (docs/internals/adr/0010-shared-tls-connections.md). Frames have the head of HTTP/2's: length, type, flags, stream.
 */
export const MUX_PROTOCOL = "weir-mux-1";

export const HEAD_BYTES = 9;

/** Bytes of a stream. No other frame has a payload, except CREDIT. */
export const DATA = 0;
/** From the client it opens a stream; from the server it accepts that stream. */
export const OPEN = 1;
/** The sender will send no more data. */
export const END = 2;
/** The sender has left the stream; what it sent is valid. */
export const CLOSE = 3;
/** The sender has left the stream, and its peer must see a failure. */
export const RESET = 4;
/** The sender takes this many more bytes, as a 32-bit number. */
export const CREDIT = 5;
/** The client is to open further streams on another connection. */
export const GO_AWAY = 6;

export const MAX_PAYLOAD_BYTES = 32 * 1024;

/** What each side of a new stream may send without credit. */
export const FIRST_WINDOW_BYTES = 256 * 1024;

export const MAX_STREAMS = 128;
