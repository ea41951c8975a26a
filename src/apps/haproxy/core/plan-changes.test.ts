import { expect, test } from "vitest";
import { planChanges } from "./plan-changes.ts";
import type { HaproxyServer, ObservedServer } from "./server.ts";

/** Parses `NAME[:PORT][*WEIGHT]`. Port 0 stands for an unresolved host name. */
function wanted(text: string): HaproxyServer {
  const [, name = "", port = "80", weight = "100"] =
    /^(\w+)(?::(\d+))?(?:\*(\d+))?$/.exec(text) ?? [];
  const address = port === "0" ? undefined : "10.0.0.1";
  return { name, address, port: Number(port), weight: Number(weight) };
}

/** Parses `NAME[:PORT][*WEIGHT][=STATE[,REQUESTS[,SECONDS]]]`. `down` means ready but failing HAProxy's checks. */
function present(text: string): ObservedServer {
  const [server = "", how = "ready"] = text.split("=");
  const [state = "", requests = "0", seconds = "0"] = how.split(",");
  return {
    ...wanted(server),
    state: state === "down" ? "ready" : (state as ObservedServer["state"]),
    isUp: state !== "down",
    requests: Number(requests),
    sinceSeconds: Number(seconds),
  };
}

const listOf = (text: string): string[] => text.split(" ").filter((word) => word !== "");

test.each([
  ["a", "a", "", "nothing to do"],
  ["a b", "", "add a, ready a, add b, ready b", "new servers begin in maintenance"],
  ["a:81", "a", "move a", "another port"],
  ["a*200", "a", "weigh a", "another weight"],
  ["a:81*200", "a=maint", "move a, weigh a, ready a", "it is ready last"],
  ["a", "a=drain,3", "ready a", "a drain that was taken back"],
  ["a:0", "", "", "a name without an address waits"],
  ["a:0", "a", "", "and keeps the address that it had"],
  ["a b", "a old", "add b, ready b, drain old", "servers come before others leave"],
  ["a", "a old=drain,2", "", "a server with requests completes them"],
  ["a", "a old=drain", "maint old, delete old", "an idle one is deleted"],
  ["a", "a old=drain,2,10", "maint old", "sticky clients move on in the end"],
  ["a", "a old=maint,2,99", "", "and complete their last requests"],
  ["a", "a old=maint", "delete old", "a refused deletion is tried again"],
  ["a", "old", "add a, ready a", "none leaves before another one takes requests"],
  ["a", "a=down old", "", "nor while HAProxy's checks of it fail"],
  ["", "old", "drain old", "unless none is wanted"],
])(
  "changing HAProxy to the servers %j from the servers %j takes the steps %j (%s)",
  (wants, has, changes) => {
    const plan = planChanges(listOf(wants).map(wanted), listOf(has).map(present));
    expect(plan.map(({ action, server }) => `${action} ${server.name}`).join(", ")).toBe(changes);
  },
);
