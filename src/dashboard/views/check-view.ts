import { h } from "preact";
import { formatCount } from "../model/format-stats.ts";
import type { AdminPageBodies } from "../model/mesh.ts";
import type { DisplaySeverity } from "../model/trouble.ts";
import { usePolled } from "../polled.ts";
import { CopyableText } from "./copied-text.ts";
import { StatusIcon } from "./parts.ts";

/** The interval is long because each check reads the state of the whole mesh. */
const REFRESH_MS = 15_000;

const SEVERITIES: Readonly<Record<string, readonly [DisplaySeverity, string]>> = {
  error: ["error", "Error"],
  warning: ["warning", "Warning"],
  info: ["notice", "Note"],
};

type Finding = AdminPageBodies["findings"][number];

export function CheckView() {
  const { answer, problem } = usePolled("findings", REFRESH_MS);
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Check"),
      h(
        "p",
        { class: "summary" },
        h("span", {}, answer === undefined ? "" : formatCount(answer.length, "finding")),
      ),
    ]),
    problem !== undefined && h("p", { class: "quiet" }, problem.message),
    answer === undefined && problem === undefined && h("p", { class: "quiet" }, "Checking…"),
    answer?.length === 0 && problem === undefined && h("p", {}, "No problems found."),
    answer !== undefined &&
      answer.length > 0 &&
      h(
        "ul",
        { class: "findings" },
        answer.map((finding) =>
          h(FindingItem, { key: `${finding.id} ${finding.subject}`, finding }),
        ),
      ),
  ];
}

export function FindingItem({ finding }: { finding: Finding }) {
  const { id, severity, subject, what, why, fix, affects = [], causedBy } = finding;
  const [urgency, word] = SEVERITIES[severity] ?? ["notice", severity];
  const isEffect = causedBy !== undefined && causedBy.subject !== subject;
  const title = isEffect ? `Affected by ${causedBy.subject}: ${subject}` : `${word}: ${subject}`;
  return h("li", { class: "finding" }, [
    h("h2", {}, [h(StatusIcon, { urgency }), title]),
    h("p", {}, what),
    affects.length > 0 && h("p", {}, `This affects ${affects.join(", ")}.`),
    h("p", { class: "quiet" }, [why, " ", h("code", {}, id)]),
    !isEffect && h(CopyableText, { text: fix }),
  ]);
}
