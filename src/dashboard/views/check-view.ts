import { h } from "preact";
import { counted } from "../model/format-stats.ts";
import type { Pages } from "../model/mesh.ts";
import type { Urgency } from "../model/trouble.ts";
import { usePolled } from "../polled.ts";
import { CopiedText } from "./copied-text.ts";
import { Mark } from "./parts.ts";

/** A check asks for everything. */
const REFRESH_MS = 15_000;

const SEVERITIES: Readonly<Record<string, readonly [Urgency, string]>> = {
  error: ["error", "Error"],
  warning: ["warning", "Warning"],
  info: ["notice", "Note"],
};

type Finding = Pages["findings"][number];

/** What `weir check` finds: what is wrong, why it matters, and how to repair it. */
export function CheckView() {
  const { answer, problem } = usePolled("findings", REFRESH_MS);
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Check"),
      h(
        "p",
        { class: "summary" },
        h("span", {}, answer === undefined ? "" : counted(answer.length, "finding")),
      ),
    ]),
    problem !== undefined && h("p", { class: "quiet" }, problem.message),
    answer === undefined && problem === undefined && h("p", { class: "quiet" }, "Checking…"),
    answer?.length === 0 && h("p", {}, "No problems found."),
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
  const { id, severity, subject, what, why, fix } = finding;
  const [urgency, word] = SEVERITIES[severity] ?? ["notice", severity];
  return h("li", { class: "finding" }, [
    h("h2", {}, [h(Mark, { urgency }), `${word}: ${subject}`]),
    h("p", {}, what),
    h("p", { class: "quiet" }, [why, " ", h("code", {}, id)]),
    h(CopiedText, { text: fix }),
  ]);
}
