import { h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { commandFor } from "../model/command-line.js";
import { counted } from "../model/format-stats.js";
import { apply } from "../server.js";
import { CopiedText } from "./copied-text.js";

/** @typedef {import("../model/command-line.js").Change} Change */

const TITLES = {
  drain: "Drain",
  undrain: "Undrain",
  evict: "Evict",
  policy: "Balance",
  weight: "Weigh",
};

const MEANINGS = {
  drain:
    "It takes no new requests from now on. This waits up to 30 seconds until no agent uses it any more; then its process can be stopped without a failed request.",
  undrain: "It takes requests again.",
  evict:
    "It is removed at once, and requests under way may fail. Its process cannot return under this registration. To stop an instance that works, drain it.",
  policy: "All agents change to this within a moment. No request fails.",
  weight:
    "Its share of requests, in place of the registered weight; 0 takes it out. This stays when it restarts.",
};

/**
 * Says what a change means, shows the command that does the same, and makes it.
 * @param {{ change: Change, server: string, close: () => void }} props
 */
export function ChangeDialog({ change: asked, server, close }) {
  const [weight, setWeight] = useState(/** @type {number | null} */ (null));
  const change = asked.verb === "weight" ? { ...asked, weight } : asked;
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const [state, setState] = useState(
    /** @type {{ kind: "asking" | "running" | "done" | "failed", text: string }} */ ({
      kind: "asking",
      text: "",
    }),
  );
  useEffect(() => dialog.current?.showModal(), []);
  const { verb } = change;
  const subject = change.verb === "policy" ? change.service : change.instance;
  const run = async () => {
    setState({ kind: "running", text: verb === "drain" ? "Draining…" : "Asking the server…" });
    try {
      setState({ kind: "done", text: outcomeOf(change, await apply(change)) });
    } catch (error) {
      setState({ kind: "failed", text: error instanceof Error ? error.message : String(error) });
    }
  };
  const isOver = state.kind === "done";
  return h("dialog", { ref: dialog, onClose: close, "aria-labelledby": "change" }, [
    h("h2", { id: "change" }, `${TITLES[verb]} ${subject}${isOver ? "" : "?"}`),
    h("p", {}, MEANINGS[verb]),
    change.verb === "weight" && h(WeightField, { why: change.why, isOver, setWeight }),
    h("div", { class: "command" }, [
      h("p", { class: "quiet" }, "The same on a command line:"),
      h(CopiedText, { text: commandFor(change, server) }),
    ]),
    h("p", { class: `outcome ${state.kind}`, role: "status" }, state.text),
    h("div", { class: "buttons" }, [
      h(
        "button",
        { type: "button", onClick: () => dialog.current?.close() },
        state.kind === "asking" ? "Cancel" : "Close",
      ),
      !isOver &&
        h(
          "button",
          {
            type: "button",
            class: verb === "evict" ? "main danger" : "main",
            disabled: state.kind === "running",
            onClick: () => void run(),
          },
          state.kind === "failed" ? "Try again" : actionOf(change),
        ),
    ]),
  ]);
}

/** @param {{ why: string, isOver: boolean, setWeight: (weight: number | null) => void }} props */
function WeightField({ why, isOver, setWeight }) {
  const onInput = (/** @type {{ currentTarget: HTMLInputElement }} */ { currentTarget }) =>
    setWeight(currentTarget.value === "" ? null : currentTarget.valueAsNumber);
  return h("p", { class: "weight-field" }, [
    h("label", { for: "weight" }, `Now: ${why}. New weight, or empty to reset it:`),
    h("input", { id: "weight", type: "number", min: 0, max: 10_000, disabled: isOver, onInput }),
  ]);
}

/** @param {Change} change */
function actionOf(change) {
  if (change.verb !== "weight") return TITLES[change.verb];
  return change.weight === null ? "Reset" : "Set weight";
}

/** @param {Change} change @param {unknown} answer */
function outcomeOf(change, answer) {
  if (change.verb === "weight") {
    const { warnings } = /** @type {{ warnings: string[] }} */ (answer);
    const done = change.weight === null ? "The weight is reset." : "The weight is set.";
    return [done, ...warnings.map((warning) => `Note: ${warning}.`)].join(" ");
  }
  if (change.verb === "undrain") return "It takes requests again.";
  if (change.verb === "evict") return "It is gone.";
  if (change.verb === "policy") return "Agents balance like this now.";
  const { outcome, agentCount, pending } =
    /** @type {{ outcome: string, agentCount: number, pending: { agentId: string, detail: string }[] }} */ (
      answer
    );
  if (outcome === "safe") {
    return `Safe to stop: ${counted(agentCount, "agent")} let go of it.`;
  }
  const [first] = pending;
  const why = first === undefined ? "" : ` ${first.agentId}: ${first.detail}.`;
  return `Still in use after 30 seconds.${why} It goes on draining.`;
}
