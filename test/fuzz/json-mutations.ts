import type { Random } from "../../src/shared/core/random.ts";

const ODD_TEXTS = [
  ...[
    "",
    " ",
    "0",
    "-1",
    "1e999",
    "null",
    "true",
    "UP",
    "10s",
    "99999999h",
    "::1",
    "[::1]:80",
    "0.0.0.0",
    "a,b",
  ],
  ...[
    "__proto__",
    "constructor",
    "toString",
    "$",
    "@class",
    "@a b",
    "a/b",
    "%",
    "%zz",
    "<&>",
    "\0",
    "\r\n",
    "\ud800",
    "é",
  ],
  ...[
    "consul-tags",
    "consul-checks",
    "eureka",
    "http://",
    "http://[",
    "unix:/a",
    "x".repeat(300),
    "y".repeat(5_000),
  ],
];

/** Edge-case values as JSON text, because some are nested too deeply for `JSON.stringify`. */
const ODD_VALUES = [
  ...[
    "null",
    "true",
    "0",
    "-1",
    "1.5",
    "65536",
    "1e999",
    "-1e999",
    "9007199254740993",
    "[]",
    "{}",
    "[null]",
    "[[]]",
  ],
  ...[
    '{"toString":1,"valueOf":1}',
    '{"__proto__":{"a":1}}',
    '[{"toString":null}]',
    '{"length":1e9}',
  ],
  `${"[".repeat(20_000)}${"]".repeat(20_000)}`,
  `${'{"a":'.repeat(20)}1${"}".repeat(20)}`,
  `[${"{},".repeat(1_500)}{}]`,
];

export function pick<One>(random: Random, list: readonly One[]): One {
  return list[Math.floor(random() * list.length)] as One;
}

export function randomEdgeCaseText(random: Random): string {
  return pick(random, ODD_TEXTS);
}

/** The JSON of a valid message with a few values, keys or characters changed. */
export function mutatedJson(random: Random, message: unknown): string {
  const rate = pick(random, [0.02, 0.05, 0.15]);
  const write = (value: unknown): string => {
    if (random() < rate)
      return random() < 0.5 ? pick(random, ODD_VALUES) : JSON.stringify(randomEdgeCaseText(random));
    if (Array.isArray(value)) return `[${value.map(write).join(",")}]`;
    if (typeof value !== "object" || value === null) return JSON.stringify(value);
    const pairs = Object.entries(value).filter(() => random() >= rate);
    if (random() < 2 * rate) pairs.push([randomEdgeCaseText(random), randomEdgeCaseText(random)]);
    return `{${pairs.map(([key, one]) => `${JSON.stringify(key)}:${write(one)}`).join(",")}}`;
  };
  const text = write(message);
  return random() < 0.05 ? mutatedBytes(random, Buffer.from(text)).toString() : text;
}

/** Returns a copy that is truncated, or has one byte or one 32-bit number replaced. */
export function mutatedBytes(random: Random, bytes: Buffer): Buffer {
  const at = Math.floor(random() * bytes.length);
  const copy = Buffer.from(bytes);
  const how = random();
  if (how < 0.3) return copy.subarray(0, at);
  if (how < 0.6 || at + 4 > bytes.length) copy[at] = Math.floor(random() * 256);
  else copy.writeInt32BE(pick(random, [-1, 0, 1, -101, 2 ** 31 - 1, -(2 ** 31)]), at);
  return copy;
}
