// Preloaded with `--expose-gc --import`. Replies to each IPC message with the used heap size after a GC.
process.on("message", () => {
  globalThis.gc();
  globalThis.gc();
  process.send(process.memoryUsage().heapUsed);
});
process.channel?.unref();
