// Loaded into a program with `--expose-gc --import`: answers each message of its parent with the size of the collected heap.
process.on("message", () => {
  globalThis.gc();
  globalThis.gc();
  process.send(process.memoryUsage().heapUsed);
});
process.channel?.unref();
