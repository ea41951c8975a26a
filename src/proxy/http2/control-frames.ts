import {
  ACK,
  ConnectionFault,
  ENABLE_PUSH,
  FLOW_CONTROL_ERROR,
  FRAME_SIZE_ERROR,
  GOAWAY,
  INITIAL_WINDOW_SIZE,
  MAX_FRAME_BYTES,
  MAX_FRAME_SIZE,
  MAX_WINDOW,
  PING,
  PRIORITY,
  PROTOCOL_ERROR,
  PUSH_PROMISE,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
} from "./frames.ts";

export const SETTING_ENTRY_BYTES = 6;

interface Shape {
  readonly name: string;
  /** Whether the frame refers to a stream or to the connection; `undefined` for either. */
  readonly hasStream?: boolean;
  hasLength(length: number, flags: number): boolean;
}

/** The valid form of each control frame, by frame type. Source: RFC 9113, 6. */
const SHAPES: Readonly<Record<number, Shape>> = {
  [PRIORITY]: { name: "PRIORITY", hasStream: true, hasLength: (length) => length === 5 },
  [RST_STREAM]: { name: "RST_STREAM", hasStream: true, hasLength: (length) => length === 4 },
  [SETTINGS]: {
    name: "SETTINGS",
    hasStream: false,
    hasLength: (length, flags) =>
      (flags & ACK) === 0 ? length % SETTING_ENTRY_BYTES === 0 : length === 0,
  },
  [PING]: { name: "PING", hasStream: false, hasLength: (length) => length === 8 },
  [GOAWAY]: { name: "GOAWAY", hasStream: false, hasLength: (length) => length >= 8 },
  [WINDOW_UPDATE]: { name: "WINDOW_UPDATE", hasLength: (length) => length === 4 },
};

/** Validates a control frame of a known type. @throws ConnectionFault for a malformed frame */
export function checkControlFrame(type: number, flags: number, id: number, length: number): void {
  if (type === PUSH_PROMISE)
    throw new ConnectionFault(PROTOCOL_ERROR, "server push is not allowed");
  const shape = SHAPES[type];
  if (shape === undefined) return;
  if (!shape.hasLength(length, flags))
    throw new ConnectionFault(FRAME_SIZE_ERROR, `a ${shape.name} frame has the wrong size`);
  if (shape.hasStream === (id === 0))
    throw new ConnectionFault(PROTOCOL_ERROR, `a ${shape.name} frame refers to stream ${id}`);
}

/** @throws ConnectionFault for a value out of range. Source: RFC 9113, 6.5.2. */
export function checkSettingValue(setting: number, value: number): void {
  if (setting === INITIAL_WINDOW_SIZE && value > MAX_WINDOW) throw windowTooLargeFault();
  const isWrong =
    (setting === ENABLE_PUSH && value > 1) ||
    (setting === MAX_FRAME_SIZE && (value < MAX_FRAME_BYTES || value >= 2 ** 24));
  if (isWrong) throw new ConnectionFault(PROTOCOL_ERROR, `setting ${setting} cannot be ${value}`);
}

/** Validates a stream priority, which is otherwise ignored. @param at its offset. Source: RFC 7540, 5.3.1. */
export function checkStreamPriority(id: number, bytes: Buffer, at: number): void {
  if ((bytes.readUInt32BE(at) & 0x7fffffff) === id)
    throw new ConnectionFault(PROTOCOL_ERROR, "a stream depends on itself");
}

export function windowTooLargeFault(): ConnectionFault {
  return new ConnectionFault(FLOW_CONTROL_ERROR, "a flow-control window is too large");
}
