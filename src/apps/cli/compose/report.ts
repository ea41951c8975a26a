import { AUTO_PORTS } from "../../agent/docker/core/open-ports.ts";
import type { Finding } from "./core/findings.ts";
import type { Member, Plan } from "./core/plan.ts";
import type { Destination } from "./destination.ts";

export function reportLines(
  { members, project }: Plan,
  findings: readonly Finding[],
  { path, upCommand }: Destination,
): string[] {
  const width = Math.max(...members.map(({ label }) => label.length));
  const subjectOf = ({ services }: Finding): string => {
    const isAll = members.length > 3 && members.every((one) => services.includes(one.service.name));
    return isAll ? "All joined services" : services.join(", ");
  };
  return [
    `${members.length} of ${project.services.length} services join the mesh. With auto, every other TCP port that a container opens joins too:`,
    ...members.map((member) => `  ${member.label.padEnd(width)}  ${portsOf(member)}`),
    "",
    ...findings.map((finding) => `- ${subjectOf(finding)}: ${finding.message}`),
    "",
    `${path === undefined ? "Save the output, and name it last in every Compose command" : `Wrote ${path}`}. Start Weir's agent, and then run: ${upCommand}`,
  ];
}

function portsOf({ ports, findsPorts }: Member): string {
  const listed = ports.map(({ port, protocol }) => `${port} ${protocol}`);
  return [...listed, ...(findsPorts ? [AUTO_PORTS] : [])].join(", ") || "none";
}
