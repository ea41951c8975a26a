/**
 * Disables Node's SIGUSR1 debugger, through which any local user could run code in this process. Import this module
 * first. `node --inspect` still works.
 */
process.on("SIGUSR1", () => undefined);

export {};
