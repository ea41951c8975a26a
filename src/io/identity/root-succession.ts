import type { RootLink } from "../../core/identity/trust.ts";
import { digestOf, isSignedBy } from "./keys.ts";

export const SUCCESSION = "succession";

export function pinOf({ cert, anchor }: Pick<RootLink, "cert" | "anchor">): string {
  return digestOf(cert + anchor);
}

/**
 * The pinned root and those that followed it. Expiry does not count, so that a member finds its way back after any rotation.
 * @returns `undefined` when none has that pin, or one is not signed by its predecessor
 */
export function rootsSince<Link extends RootLink>(
  roots: readonly Link[],
  pin: string,
): readonly Link[] | undefined {
  const at = roots.findIndex((root) => pinOf(root) === pin);
  if (at < 0) return undefined;
  const since = roots.slice(at);
  const isSigned = (root: Link, i: number): boolean =>
    i === 0 || isSignedBy(since[i - 1]?.cert ?? "", SUCCESSION, pinOf(root), root.succession);
  return since.every(isSigned) ? since : undefined;
}
