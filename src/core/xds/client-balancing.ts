import { type Balancing, readBalancing } from "../balancing/balancing.ts";
import { isEnvoy, type XdsClientKind } from "./client-kind.ts";

/** A parameter of a policy that a kind of client does not follow. */
export interface Unsupported {
  readonly parameter: "hashOn" | "maxLoad" | "session";
  /** What the client does instead. */
  readonly instead: string;
}

/** A service without a policy, or with one that this version cannot read, gets the default, as in agents. */
function balancingOf(text: string): Balancing {
  const read = readBalancing(text);
  return "policy" in read ? read : { policy: "adaptive" };
}

/** Sources: gRFC A42 for hashing, and A55 for sessions, which only the C core implements. */
export function unsupportedBy(client: XdsClientKind, text: string): Unsupported[] {
  if (isEnvoy(client)) return [];
  const { hashOn = "ip", maxLoad, session } = balancingOf(text);
  const found: Unsupported[] = [];
  const isTextHeader = hashOn.startsWith("header:") && !/-bin$/i.test(hashOn);
  if (hashOn !== "ip" && !isTextHeader) {
    found.push({ parameter: "hashOn", instead: "all calls of a channel go to one instance" });
  }
  if (maxLoad !== undefined) {
    found.push({ parameter: "maxLoad", instead: "a key stays at its instance under any load" });
  }
  if (session !== undefined && !(client === "c-core" && session.startsWith("cookie:"))) {
    found.push({ parameter: "session", instead: "each call is balanced on its own" });
  }
  return found;
}

/** The part of a service's policy that the client follows. It is sent nothing else. */
export function balancingFor(client: XdsClientKind, text: string): Balancing {
  const followed = { ...balancingOf(text) };
  for (const { parameter } of unsupportedBy(client, text)) delete followed[parameter];
  if (followed.session === undefined) delete followed.sessionDrainMs;
  return followed;
}
