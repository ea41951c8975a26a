import type { SimCaProcess } from "./ca-process.ts";
import type { SecureMesh } from "./secure-mesh.ts";
import type { SimMember } from "./sim-member.ts";
import type { TrustOperatorActions } from "./trust-changes.ts";

/** Returns why security has not converged: all nodes must have the same trust and accept all valid credentials. */
export function whyTrustNotConverged(
  mesh: SecureMesh,
  changes: TrustOperatorActions,
): string | undefined {
  const { running, machines, laws } = mesh;
  const authority = running[0]?.ca?.shared.current.authority;
  if (authority === undefined || running.length < machines.length) return "a replica lacks its CA";
  const hasRoot = ({ identity, cert }: SimMember): boolean =>
    authority.roots.some(({ pin }) => pin === identity?.trust().pin) &&
    authority.roots.some(({ pin }) => mesh.tls.parse(cert)[0]?.issuer.endsWith(pin.slice(0, 12)));
  const isRevoked = ({ holder }: SimMember): boolean => changes.mayBeRevoked(holder);
  const members = [...mesh.members.keys()].filter(
    (one) => !isRevoked(one) && (!changes.mayHaveLostRoot || hasRoot(one)),
  );
  const tokens = changes.validTokens(authority.roots.at(-1)?.pin);
  for (const replica of running) {
    const { name } = replica.process;
    if (replica.ca?.problem) return `${name} says: ${replica.ca.problem}`;
    const refused = tokens.find((token) => !token.isAcceptedBy(replica));
    if (refused) return `${name} refuses the valid ${refused.name}`;
    const why = members.map((member) => whyTrustDiffers(member, replica)).find(Boolean);
    if (why) return why;
  }
  return laws.whyNotConverged(members);
}

function whyTrustDiffers(member: SimMember, replica: SimCaProcess): string | undefined {
  const [own, trust] = [member.identity?.trust(), replica.ca?.members.trust];
  const { name } = replica.process;
  const refusal =
    replica.whyUntrusted(own?.roots ?? "", member.process.clock.wallMs()) ??
    replica.identify(member.cert);
  if (typeof refusal === "string") return `${member.name} is locked out of ${name}: ${refusal}`;
  const fields = ["version", "mode", "revoked", "roots", "generation"] as const;
  const field = fields.find((one) => String(own?.[one]) !== String(trust?.[one]));
  return field && `the trust of ${member.name} and ${name} differs in its ${field}`;
}
