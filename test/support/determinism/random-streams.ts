import { createHash } from "node:crypto";
import type { Random } from "../../../src/shared/core/random.ts";
import { seededRandom } from "./seeded-random.ts";

/** Returns the random stream of a named component. The same name always returns the same stream. */
export type RandomStreams = (name: string) => Random;

/** Derives one stream per name from a seed, so that a draw by one component does not shift the draws of another. */
export function randomStreams(seed: number): RandomStreams {
  const streams = new Map<string, Random>();
  return (name) => {
    return streams.getOrInsertComputed(name, () =>
      seededRandom(createHash("sha256").update(`${seed} ${name}`).digest().readUInt32BE()),
    );
  };
}
