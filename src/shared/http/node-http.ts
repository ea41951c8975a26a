/** Avoids `import`, which reads all exports of `node:http` and so loads undici: up to 14 MB that Weir never uses. */
export const { Agent, createServer, request, STATUS_CODES } = process.getBuiltinModule("node:http");
