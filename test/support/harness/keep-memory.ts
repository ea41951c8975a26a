/**
 * Replaces src/io/release-memory.ts for agents that run inside a test's process. Their collection would go through
 * the heap of all tests, which takes up to a second for each agent.
 */
export function releaseStartMemory(): void {}

export function limitHeapGrowth(): void {}
