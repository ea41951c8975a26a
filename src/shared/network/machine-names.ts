import { hostname } from "node:os";
import { readOrEmpty } from "../files/text-file.ts";

/** Returns the names of this machine in lower case. It sends no DNS query, which could delay a program's start. */
export function readMachineNames(): string[] {
  return machineNames(hostname(), readOrEmpty("/etc/hosts"), readOrEmpty("/etc/resolv.conf"));
}

/** Derives a machine's names from its host name, its aliases in the hosts file, and the resolver's search domains. */
export function machineNames(hostName: string, hostsFile: string, resolverFile: string): string[] {
  const name = hostName.toLowerCase();
  const [short = name] = name.split(".");
  const aliases = wordsByLine(hostsFile).flatMap(([, ...names]) =>
    names.includes(name) ? names : [],
  );
  const domains = wordsByLine(resolverFile).flatMap(([keyword, ...values]) =>
    keyword === "search" || keyword === "domain" ? values : [],
  );
  const qualified = ["local", ...domains].map((domain) => `${short}.${domain}`.replace(/\.+$/, ""));
  return [...new Set([name, short, ...aliases, ...qualified])];
}

export function wordsByLine(text: string): string[][] {
  return text
    .toLowerCase()
    .split("\n")
    .map((line) =>
      line
        .replace(/[#;].*/, "")
        .trim()
        .split(/\s+/),
    );
}
