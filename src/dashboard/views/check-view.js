import { h } from "preact";
import { counted } from "../model/format-stats.js";
import { usePolled } from "../polled.js";
import { CopiedText } from "./copied-text.js";
import { Mark } from "./parts.js";

/** A check asks for everything. */
const REFRESH_MS = 15_000;

/** @type {Readonly<Record<string, readonly [import("../model/trouble.js").Urgency, string]>>} */
const SEVERITIES = {
  error: ["error", "Error"],
  warning: ["warning", "Warning"],
  info: ["notice", "Note"],
};

/** @typedef {import("../model/mesh.js").Pages["findings"][number]} Finding */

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

/** @param {{ finding: Finding }} props */
export function FindingItem({ finding }) {
  const { id, severity, subject, what, why, fix } = finding;
  const [urgency, word] = SEVERITIES[severity] ?? ["notice", severity];
  return h("li", { class: "finding" }, [
    h("h2", {}, [h(Mark, { urgency }), `${word}: ${subject}`]),
    h("p", {}, what),
    h("p", { class: "quiet" }, [why, " ", h("code", {}, id)]),
    h(CopiedText, { text: fix }),
  ]);
}
