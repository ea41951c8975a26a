/**
 * Imported before every other module: on a Node that is too old, users see this message instead of an
 * obscure error from a package. "engines" in package.json names the same version, but npm only warns.
 */
const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);

if (major < 26 || (major === 26 && minor < 15)) {
  const message = `weir-mesh needs Node 26.15 or newer, but this is ${process.versions.node}: install it from https://nodejs.org`;
  throw Object.assign(new Error(message), { code: "NODE_TOO_OLD" });
}
