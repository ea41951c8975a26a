import { existsSync } from "node:fs";

/** Whether this process, or the init process that started it, is the first process of a Docker or Podman container. */
export function isContainerMain(): boolean {
  const isFirst = process.pid === 1 || process.ppid === 1;
  return isFirst && ["/.dockerenv", "/run/.containerenv"].some((path) => existsSync(path));
}
