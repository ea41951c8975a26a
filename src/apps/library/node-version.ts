/**
 * Imported before every other module: on a Node that is too old, users see this message instead of an
 * obscure error from a package. "engines" in package.json names the same version, but npm only warns.
 */

/** The oldest version that undici 8 supports. */
const OLDEST_MAJOR = 22;
const OLDEST_MINOR = 19;

const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);

if (major < OLDEST_MAJOR || (major === OLDEST_MAJOR && minor < OLDEST_MINOR))
  refuse(`${OLDEST_MAJOR}.${OLDEST_MINOR}`);

// These versions lack the diagnostics channel with which `Http2Attempt` detects truncated responses.
if (major === 23 || (major === 24 && minor === 0)) refuse("22 (from 22.19), or 24.1");

function refuse(needed: string): never {
  const advice =
    "install a newer version, for example with `npm install -g n && n lts`, and start the program with it";
  const { node } = process.versions;
  const error = new Error(`weir-mesh needs Node ${needed} or newer, this is ${node}: ${advice}`);
  throw Object.assign(error, { code: "NODE_TOO_OLD" });
}
