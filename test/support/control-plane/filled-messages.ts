import { type DescField, type DescMessage, type DescOneof, ScalarType } from "@bufbuild/protobuf";

/** One message in the forms of two protobuf implementations. */
export interface FilledMessage {
  /** The message as the generated code in src/gen represents it. */
  readonly ours: Record<string, unknown>;
  /** The message as proto-loader represents it, with 64-bit numbers and enums as text. */
  readonly theirs: Record<string, unknown>;
}

interface Value {
  readonly ours: unknown;
  readonly theirs: unknown;
}

/** An integer that a double cannot represent exactly. */
const LARGE = 2n ** 53n + 1n;

/**
 * Builds a message with a distinct value in every field, including nested messages. `choice` selects the member of each
 * oneof; `oneofChoiceCount` returns how many choices cover all members.
 */
export function buildFilledMessage(type: DescMessage, choice: number): FilledMessage {
  const ours: Record<string, unknown> = {};
  const theirs: Record<string, unknown> = {};
  for (const member of type.members) {
    if (member.kind === "oneof") {
      const field = chosen(member, choice);
      const value = sample(field, choice);
      ours[member.localName] = { $case: field.localName, value: value.ours };
      theirs[field.localName] = value.theirs;
    } else {
      const value = sample(member, choice);
      ours[member.localName] = value.ours;
      theirs[member.localName] = value.theirs;
    }
  }
  return { ours, theirs };
}

/** Returns how many messages are needed to cover every member of every oneof, including nested ones. */
export function oneofChoiceCount(type: DescMessage): number {
  const own = type.oneofs.map(({ fields }) => fields.length);
  const inner = type.fields.flatMap(({ message }) => (message ? [oneofChoiceCount(message)] : []));
  return Math.max(1, ...own, ...inner);
}

function chosen({ fields }: DescOneof, choice: number): DescField {
  const field = fields[choice % fields.length];
  if (field === undefined) throw new Error("a oneof without members");
  return field;
}

function sample(field: DescField, choice: number): Value {
  switch (field.fieldKind) {
    case "scalar":
      return scalar(field.scalar, field.number);
    case "enum":
      return enumValue(field);
    case "message":
      return message(field.message, choice);
    case "list": {
      const items = [0, 1].map((i) => {
        if (field.listKind === "message") return message(field.message, choice + i);
        return field.listKind === "enum"
          ? enumValue(field)
          : scalar(field.scalar, field.number + i);
      });
      return { ours: items.map(({ ours }) => ours), theirs: items.map(({ theirs }) => theirs) };
    }
    case "map": {
      // `toString` checks that a map key may collide with a property of every JavaScript object.
      const keys = ["toString", `key-${field.number}`];
      if (field.mapKind !== "scalar") throw new Error(`${field.name} needs a sample of its values`);
      const { ours, theirs } = scalar(field.scalar, field.number);
      return {
        ours: new Map(keys.map((key) => [key, ours])),
        theirs: Object.fromEntries(keys.map((key) => [key, theirs])),
      };
    }
  }
}

function enumValue({ enum: type }: DescField): Value {
  const last = type?.values.at(-1);
  return { ours: last?.number, theirs: last?.name };
}

function message(type: DescMessage, choice: number): Value {
  if (type.typeName !== "google.protobuf.Timestamp") return buildFilledMessage(type, choice);
  return {
    ours: new Date(1_700_000_000_250),
    theirs: { seconds: "1700000000", nanos: 250_000_000 },
  };
}

function scalar(type: ScalarType, number: number): Value {
  switch (type) {
    case ScalarType.STRING:
      return same(`Grüße ${number}`);
    case ScalarType.BYTES:
      return same(Buffer.from([number, 0, 255]));
    case ScalarType.BOOL:
      return same(true);
    case ScalarType.INT64:
    case ScalarType.UINT64:
    case ScalarType.FIXED64: {
      const value = LARGE + BigInt(number);
      return { ours: value, theirs: String(value) };
    }
    default:
      return same(1_000 + number);
  }
}

function same(value: unknown): Value {
  return { ours: value, theirs: value };
}
