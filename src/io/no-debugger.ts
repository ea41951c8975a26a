/**
 * Without a listener, SIGUSR1 makes Node open its debugger, by which every local user can run code in this process.
 * Import this before all else. `node --inspect` still works.
 */
process.on("SIGUSR1", () => undefined);

export {};
