import { h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { cliCommandFor, type OperatorChange } from "../model/command-line.ts";
import { formatCount } from "../model/format-stats.ts";
import { applyChange } from "../server.ts";
import { CopyableText } from "./copied-text.ts";

const TITLES = {
  drain: "Drain",
  undrain: "Undrain",
  evict: "Evict",
  policy: "Change the balancing policy of",
  weight: "Change the weight of",
};

const MEANINGS = {
  drain:
    "Agents stop sending new requests to the instance. Weir waits up to 30 seconds until no agent uses the instance. You can then stop the process without failing any request.",
  undrain: "The instance receives requests again.",
  evict:
    "The instance is removed immediately, and requests in flight may fail. The evicted registration cannot be renewed. To stop a healthy instance, drain it instead.",
  policy: "All agents switch to the new balancing policy without failing any request.",
  weight:
    "The weight sets the instance's share of requests, and 0 stops new requests. The new value overrides the registered weight, even after the instance restarts.",
};

type ChangeDialogProps = { change: OperatorChange; server: string; close: () => void };

export function ChangeDialog({ change: asked, server, close }: ChangeDialogProps) {
  const [weight, setWeight] = useState<number | null>(null);
  const change = asked.verb === "weight" ? { ...asked, weight } : asked;
  const dialog = useRef<HTMLDialogElement>(null);
  const [state, setState] = useState<{
    kind: "asking" | "running" | "done" | "failed";
    text: string;
  }>({
    kind: "asking",
    text: "",
  });
  useEffect(() => dialog.current?.showModal(), []);
  const { verb } = change;
  const subject = change.verb === "policy" ? change.service : change.instance;
  const run = async () => {
    setState({ kind: "running", text: verb === "drain" ? "Draining…" : "Applying…" });
    try {
      setState({ kind: "done", text: outcomeOf(change, await applyChange(change)) });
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
      h("p", { class: "quiet" }, "Equivalent command:"),
      h(CopyableText, { text: cliCommandFor(change, server) }),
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

interface WeightFieldProps {
  readonly why: string;
  readonly isOver: boolean;
  readonly setWeight: (weight: number | null) => void;
}

function WeightField({ why, isOver, setWeight }: WeightFieldProps) {
  const onInput = ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
    setWeight(currentTarget.value === "" ? null : currentTarget.valueAsNumber);
  return h("p", { class: "weight-field" }, [
    h("label", { for: "weight" }, `Current weight: ${why}. New weight (leave empty to reset):`),
    h("input", { id: "weight", type: "number", min: 0, max: 10_000, disabled: isOver, onInput }),
  ]);
}

function actionOf(change: OperatorChange): string {
  if (change.verb === "policy") return "Apply";
  if (change.verb !== "weight") return TITLES[change.verb];
  return change.weight === null ? "Reset" : "Set weight";
}

function outcomeOf(change: OperatorChange, answer: unknown): string {
  if (change.verb === "weight") {
    const { warnings } = answer as { warnings: string[] };
    const done = change.weight === null ? "The weight is reset." : "The weight is set.";
    return [done, ...warnings.map((warning) => `Note: ${warning}.`)].join(" ");
  }
  if (change.verb === "undrain") return "The instance receives requests again.";
  if (change.verb === "evict") return "The instance was evicted.";
  if (change.verb === "policy") return "The balancing policy was changed.";
  const { outcome, agentCount, pending } = answer as {
    outcome: string;
    agentCount: number;
    pending: { agentId: string; detail: string }[];
  };
  if (outcome === "safe") {
    return `Safe to stop: ${formatCount(agentCount, "agent")} stopped using the instance.`;
  }
  const [first] = pending;
  const why = first === undefined ? "" : ` ${first.agentId}: ${first.detail}.`;
  return `The instance is still in use after 30 seconds.${why} The drain continues.`;
}
