/** Presents a credential at one port, and classifies the response. */
import { Agent } from "node:https";
import { joinWithNewKey, renewSavedIdentity } from "../../../../src/identity/member/enrol.ts";
import { joinCredentialOf } from "../../../../src/identity/member/join-credential.ts";
import { MeshError } from "../../../../src/shared/core/mesh-error.ts";
import { CONTROL_PLANE_NAME } from "../../../../src/shared/core/trust.ts";
import { systemClock as clock } from "../../../../src/shared/timing/system-clock.ts";
import type { ProbeRecord } from "../history.ts";
import { formatHttpOutcome, httpCall, KEEP_ALIVE_OPTIONS } from "../http-call.ts";
import type { ProbeCredential } from "./credentials.ts";

/** Whether a port accepted a credential, rejected it, or did not respond. */
export type ProbeVerdict = Pick<ProbeRecord, "outcome" | "detail">;

/** Matches an authorization error, which proves that the caller's identity was authenticated. */
const RECOGNISED = /spiffe:\S+ lacks the right/;

const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

const agents = new WeakMap<ProbeCredential, Agent>();

/** Sends a GET with the credential, on a new connection or one that was used in the last few seconds. */
export async function probeWithGet(
  url: string,
  credential: ProbeCredential,
): Promise<ProbeVerdict> {
  const answer = await httpCall(url, {
    ...(url.startsWith("https:") && { agent: agentOf(credential) }),
    ...("token" in credential && { headers: { authorization: `Bearer ${credential.token}` } }),
  });
  if (answer.status === 200 || RECOGNISED.test(answer.text)) return { outcome: "allowed" };
  const isRefusal = answer.status === 401 || answer.status === 403;
  return { outcome: isRefusal ? "refused" : "unanswered", detail: formatHttpOutcome(answer) };
}

/** Requests a certificate: joins with a join token, or renews with an identity. */
export async function probeEnrolment(
  address: string,
  credential: ProbeCredential,
): Promise<ProbeVerdict> {
  const enrolling = { addresses: [address], clock, log: SILENT };
  const token = "token" in credential ? joinCredentialOf({ join: credential.token }) : undefined;
  try {
    if ("identity" in credential) await renewSavedIdentity(credential.identity, enrolling);
    else if (token !== undefined) await joinWithNewKey(token, enrolling);
    else throw new Error(`${credential.name} cannot ask for a certificate`);
    return { outcome: "allowed" };
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    const outcome = error.code === "UNAUTHENTICATED" ? "refused" : "unanswered";
    return { outcome, detail: error.message.slice(0, 200) };
  }
}

function agentOf(credential: ProbeCredential): Agent {
  const identity = "identity" in credential ? credential.identity : undefined;
  const agent =
    agents.get(credential) ??
    new Agent({
      ...KEEP_ALIVE_OPTIONS,
      servername: CONTROL_PLANE_NAME,
      // A replica with a skewed clock has an invalid certificate, but must still be probed.
      rejectUnauthorized: false,
      ...(identity && { key: identity.key, cert: identity.certificates[0] }),
    });
  agents.set(credential, agent);
  return agent;
}
