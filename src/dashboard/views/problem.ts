import { h } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatDuration, formatMoment } from "../model/time-windows.ts";
import type { RequestError } from "../server.ts";
import { withCode } from "./parts.ts";

interface ProblemBannerProps {
  readonly problem: RequestError;
  /** When the oldest data on the page was fetched; `undefined` if the page shows no stale data. */
  readonly staleSinceMs: number | undefined;
  readonly signOut: () => void;
}

export function ProblemBanner({ problem, staleSinceMs, signOut }: ProblemBannerProps) {
  if (problem.status === 403) {
    return h("section", { class: "banner error", role: "alert" }, [
      h("h2", {}, "Permission denied"),
      h("p", {}, withCode(`The server responded: ${problem.message}`)),
      h("button", { type: "button", onClick: signOut }, "Use another token"),
    ]);
  }
  const title =
    problem.status === 0 ? "The server is not responding" : "The server returned an error";
  // The age is outside the alert, because a screen reader would announce each second.
  return h("section", { class: "banner error outage" }, [
    h("div", { role: "alert" }, h("h2", {}, title)),
    problem.status !== 0 && h("p", {}, withCode(problem.message)),
    h("p", {}, [
      staleSinceMs === undefined
        ? "Check that weir server is running."
        : h(DataAge, { atMs: staleSinceMs }),
      " The dashboard retries automatically.",
    ]),
  ]);
}

function DataAge({ atMs }: { atMs: number }) {
  const [nowMs, setNowMs] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return `This page is out of date: it shows the state at ${formatMoment(atMs)}, ${formatDuration(nowMs - atMs)} ago.`;
}
