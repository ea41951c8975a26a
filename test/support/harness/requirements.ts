/** Checks for platform features and tools. Tests that cannot run are skipped, and listed in the summary. */
import { spawnSync } from "node:child_process";
import { networkInterfaces } from "node:os";
import { TestRunner } from "vitest";

/** Only Linux lets processes share a port, and has /proc and loopback addresses other than 127.0.0.1. */
export const IS_LINUX = process.platform === "linux";

/** Some containers have no IPv6, not even on the loopback interface. */
export const HAS_IPV6 = Object.values(networkInterfaces())
  .flat()
  .some((one) => one?.address === "::1");

/** Whether a program is on PATH. */
export function hasTool(name: string): boolean {
  return spawnSync("/bin/sh", ["-c", 'command -v "$0"', name]).status === 0;
}

/** Skips the running test if a program is missing. Shared helpers call this, so that no test can forget the guard. */
export function skipWithout(name: string): void {
  if (!hasTool(name)) TestRunner.getCurrentTest()?.context.skip(`${name} is not installed`);
}
