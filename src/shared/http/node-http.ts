/** An `import` would read all exports of `node:http`, which loads undici: up to 14 MB that Weir never uses. */
export const { Agent, createServer, request, STATUS_CODES } = process.getBuiltinModule("node:http");
