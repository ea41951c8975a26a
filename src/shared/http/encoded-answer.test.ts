import { expect, test } from "vitest";
import { encodeAnswer, encodeLongListInSteps } from "./encoded-answer.ts";

const list = Array.from({ length: 1_234 }, (_, i) => ({
  i: BigInt(i),
  text: "a\nb",
  pairs: new Map([["a", [i]]]),
}));

test.each([[list], [{ before: 1, list, after: [2] }]])(
  "encoding a long list in steps gives the same JSON as encoding it at once",
  async (body) => {
    const inParts = await encodeLongListInSteps({ status: 200, body });
    expect(inParts.body).toBeInstanceOf(Buffer);
    const [actual, expected] = [
      encodeAnswer(inParts, false),
      encodeAnswer({ status: 200, body }, false),
    ];
    expect(actual.fields).toEqual(expected.fields);
    expect(String(actual.content)).toBe(String(expected.content));
  },
);
