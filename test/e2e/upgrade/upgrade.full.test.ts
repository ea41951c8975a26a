import { expect, test } from "vitest";
import { findNatsServer } from "../../support/nats/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { upgrade } from "./upgrade.ts";

test.for(["plain", "secured"])(
  "a part of a %s cluster goes from an earlier release to this one and back, and nothing fails or is lost",
  async (only, context) => {
    context.skip(findNatsServer() === undefined, "nats-server is not installed");
    // The notes say which release it was.
    const say = (line: string) => void process.stdout.write(`upgrade: ${line}\n`);
    const { result, shortfalls } = await upgrade(
      { ...SMALL_SCALE, requestsPerSecond: 80, only },
      say,
    );
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, lost: 0 });
  },
);
