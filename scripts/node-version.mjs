/** The oldest Node that runs Weir, as undici 8 requires. Must be the lowest version of "engines" in package.json. */
export const NODE_NEEDED = "22.19";

/** @param version as `node -v` prints it; `undefined` without Node. */
export function isNodeRecentEnough(version) {
  const [, major = 0, minor = 0] = (/^v(\d+)\.(\d+)/.exec(version ?? "") ?? []).map(Number);
  return major > 22 || (major === 22 && minor >= 19);
}
