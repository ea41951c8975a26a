import { h } from "preact";
import type { ReportedProblem } from "../model/reported.ts";
import { StatusIcon, Table } from "./parts.ts";

const TITLE = "Reported problems";

export function ReportedProblems({ problems }: { problems: readonly ReportedProblem[] }) {
  if (problems.length === 0) return null;
  const rows = problems.map(({ urgency, kind, subject, cause }) =>
    h("tr", {}, [
      h("th", { scope: "row" }, [h(StatusIcon, { urgency }), kind]),
      h("td", {}, subject),
      h("td", {}, cause),
    ]),
  );
  return h("section", { class: "reported" }, [
    h("h2", {}, TITLE),
    h(Table, { label: TITLE, titles: [["Problem"], ["Where"], ["Cause"]], kind: "causes" }, rows),
  ]);
}
