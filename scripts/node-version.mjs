/**
 * Importing this module ends the process if Node is too old. "engines" in package.json names the same version, but npm
 * only warns. The modules that are imported beside it must parse in an old Node. `npm start` and `npm test` first run it
 * alone, because Node 12, which Ubuntu 22.04 installs, cannot parse those modules.
 */
const [major, minor] = process.versions.node.split(".").map(Number);

if (major < 26 || (major === 26 && minor < 15)) {
  process.stderr.write(
    `Weir needs Node 26.15 or newer, but this is ${process.versions.node}: install it from https://nodejs.org.\n`,
  );
  process.exit(1);
}
