/**
 * Node's HTTP module. An `import` would read all of its exports, which loads Node's copy of undici: up to
 * 14 MB that Weir never uses.
 */
export const { Agent, createServer, request, STATUS_CODES } = process.getBuiltinModule("node:http");
