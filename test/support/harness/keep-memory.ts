/**
 * A no-op replacement for src/shared/process/release-memory.ts, for agents that run inside a test process. A forced garbage
 * collection would scan the heap of all tests, and take up to a second per agent.
 */
export function releaseStartMemory(): void {}

export function limitHeapGrowth(): void {}

export function limitReplicaHeap(): void {}
