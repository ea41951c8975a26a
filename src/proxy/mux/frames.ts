/**
 * The ALPN protocol that multiplexes HTTP/1.1 connections between two agents over one TLS connection
 * (docs/internals/adr/0010-shared-tls-connections.md). Frame headers are as in HTTP/2: length, type, flags, stream.
 */
export const MUX_PROTOCOL = "weir-mux-1";

export const FRAME_HEADER_BYTES = 9;

/** The frame type for stream data. Only DATA and CREDIT frames have a payload. */
export const DATA_FRAME = 0;
/** A client sends this frame to open a stream, and the server sends it back to accept the stream. */
export const OPEN_FRAME = 1;
/** The sender will send no more data. */
export const END_FRAME = 2;
/** The sender has closed the stream normally. Data that was already sent remains valid. */
export const CLOSE_FRAME = 3;
/** The sender has aborted the stream, and the receiver must report an error. */
export const RESET_FRAME = 4;
/** Grants the peer flow-control credit. The payload is a 32-bit byte count. */
export const CREDIT_FRAME = 5;
/** Asks the client to open new streams on another connection. */
export const GO_AWAY_FRAME = 6;

export const MAX_PAYLOAD_BYTES = 32 * 1024;

/** The initial flow-control window of a stream, in each direction. */
export const FIRST_WINDOW_BYTES = 256 * 1024;

export const MAX_STREAMS = 128;
