import { type ComponentChild, h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import {
  type DrainAnswer,
  drainOutcome,
  MAX_WEIGHT,
  parseWeight,
  undrainOutcome,
  warningBefore,
} from "../model/changes.ts";
import { cliCommandFor, type OperatorChange } from "../model/command-line.ts";
import type { InstancePageRow } from "../model/mesh.ts";
import { refreshPages, usePolled } from "../polled.ts";
import { applyChange, RequestError } from "../server.ts";
import { CopyableText } from "./copied-text.ts";
import { StatusIcon, withCode } from "./parts.ts";

const REFRESH_MS = 2_000;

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
  undrain: "Cancels the drain, so that callers may use the instance again.",
  evict:
    "The instance is removed immediately, and requests in flight may fail. The evicted registration cannot be renewed. To stop a healthy instance, drain it instead.",
  policy: "All agents switch to the new balancing policy without failing any request.",
  weight:
    "The weight sets the instance's share of requests, and 0 stops new requests. The new value overrides the registered weight, even after the instance restarts.",
};

const REPLACED =
  "Nothing was evicted, because the process has ended since this dialog opened. If a new process has the same id, close this dialog and check its row before you evict it.";

interface ChangeDialogProps {
  readonly change: OperatorChange;
  readonly instances?: readonly InstancePageRow[];
  readonly server: string;
  readonly close: () => void;
}

type Progress = { kind: "asking" | "running" | "done" | "failed"; text: ComponentChild };

export function ChangeDialog({ change: asked, instances = [], server, close }: ChangeDialogProps) {
  /** `undefined` while the field holds no valid weight. */
  const [weight, setWeight] = useState<number | null | undefined>(undefined);
  const change = withWeight(asked, weight);
  const dialog = useRef<HTMLDialogElement>(null);
  const [{ kind, text }, setProgress] = useState<Progress>({ kind: "asking", text: "" });
  useEffect(() => dialog.current?.showModal(), []);
  const { verb } = asked;
  const subject = asked.verb === "policy" ? asked.service : asked.instance;
  const isOver = kind === "done";
  const isLocked = isOver || kind === "running";
  const submit = (event: Event) => {
    event.preventDefault();
    if (change === undefined || isLocked) return;
    setProgress({ kind: "running", text: verb === "drain" ? "Draining…" : "Applying…" });
    void run(change).then(setProgress);
  };
  const warning = !isOver && warningBefore(asked, instances);
  return h(
    "dialog",
    { ref: dialog, onClose: close, "aria-labelledby": "change" },
    h("form", { onSubmit: submit }, [
      h("h2", { id: "change" }, `${TITLES[verb]} ${subject}${isOver ? "" : "?"}`),
      h("p", {}, MEANINGS[verb]),
      warning &&
        h("p", { class: "caution" }, [h(StatusIcon, { urgency: "warning" }), withCode(warning)]),
      asked.verb === "weight" &&
        h(WeightField, {
          instance: instances.find(({ id }) => id === asked.instance),
          isLocked,
          setWeight,
        }),
      h(Command, { change, server }),
      h("p", { class: `outcome ${kind}`, role: "status" }, text),
      h("div", { class: "buttons" }, [
        h(
          "button",
          { type: "button", onClick: () => dialog.current?.close() },
          kind === "asking" ? "Cancel" : "Close",
        ),
        !isOver && h(Submit, { verb, change, kind }),
      ]),
    ]),
  );
}

function withWeight(
  asked: OperatorChange,
  weight: number | null | undefined,
): OperatorChange | undefined {
  if (asked.verb !== "weight") return asked;
  return weight === undefined ? undefined : { ...asked, weight };
}

async function run(change: OperatorChange): Promise<Progress> {
  try {
    return { kind: "done", text: outcomeOf(change, await applyChange(change)) };
  } catch (error) {
    if (!(error instanceof RequestError)) return { kind: "failed", text: String(error) };
    const isReplaced = change.verb === "evict" && error.status === 409;
    return isReplaced
      ? { kind: "done", text: REPLACED }
      : { kind: "failed", text: withCode(error.message) };
  } finally {
    refreshPages();
  }
}

function Command({ change, server }: { change: OperatorChange | undefined; server: string }) {
  return h("div", { class: "command" }, [
    h("p", { class: "quiet" }, "Equivalent command:"),
    change === undefined
      ? h("pre", { class: "quiet" }, "(enter a weight)")
      : h(CopyableText, { text: cliCommandFor(change, server) }),
  ]);
}

type SubmitProps = Pick<Progress, "kind"> & {
  verb: OperatorChange["verb"];
  change: OperatorChange | undefined;
};

function Submit({ verb, change, kind }: SubmitProps) {
  const isReset = change?.verb === "weight" && change.weight === null;
  const actions = { ...TITLES, policy: "Apply", weight: isReset ? "Reset" : "Set weight" };
  return h(
    "button",
    {
      type: "submit",
      class: verb === "evict" ? "main danger" : "main",
      disabled: kind === "running" || change === undefined,
    },
    kind === "failed" ? "Try again" : actions[verb],
  );
}

interface WeightFieldProps {
  readonly instance: InstancePageRow | undefined;
  readonly isLocked: boolean;
  readonly setWeight: (weight: number | null | undefined) => void;
}

/** The field is a text field, because browsers report a mistyped number as empty, or drop some of its characters. */
function WeightField({ instance, isLocked, setWeight }: WeightFieldProps) {
  const [{ text, isReset }, setField] = useState({ text: "", isReset: false });
  const update = (next: { text: string; isReset: boolean }) => {
    setField(next);
    setWeight(next.isReset ? null : parseWeight(next.text));
  };
  const isWrong = !isReset && text !== "" && parseWeight(text) === undefined;
  return h("div", { class: "weight-field" }, [
    instance && h("p", {}, `Current weight: ${instance.effective.why}.`),
    h("label", { for: "weight" }, "New weight"),
    h("input", {
      id: "weight",
      inputMode: "numeric",
      autocomplete: "off",
      disabled: isLocked || isReset,
      "aria-invalid": isWrong,
      "aria-describedby": "weight-range",
      onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
        update({ text: currentTarget.value, isReset }),
    }),
    h(
      "p",
      { id: "weight-range", class: isWrong ? "refusal" : "quiet" },
      `${isWrong ? `“${text}” is not a weight. ` : ""}Enter a whole number from 0 to ${MAX_WEIGHT}.`,
    ),
    (isReset || instance?.effective.source === "instance") &&
      h("label", { class: "check" }, [
        h("input", {
          type: "checkbox",
          checked: isReset,
          disabled: isLocked,
          onChange: () => update({ text, isReset: !isReset }),
        }),
        "Remove the override instead",
      ]),
  ]);
}

function outcomeOf(change: OperatorChange, answer: unknown): ComponentChild {
  if (change.verb === "weight") {
    const { warnings } = answer as { warnings: string[] };
    const done = change.weight === null ? "The weight is reset." : "The weight is set.";
    return withCode([done, ...warnings.map((warning) => `Note: ${warning}.`)].join(" "));
  }
  if (change.verb === "evict") return "The instance was evicted.";
  if (change.verb === "policy") return "The balancing policy was changed.";
  const drain = change.verb === "drain" ? (answer as DrainAnswer) : undefined;
  return h(LiveOutcome, { ...change, drain });
}

type LiveOutcomeProps = Record<"namespace" | "service" | "instance", string> & {
  drain: DrainAnswer | undefined;
};

/** Polls on its own, so that the outcome rests on a list that is newer than the change, and follows later changes. */
function LiveOutcome({ namespace, service, instance, drain }: LiveOutcomeProps) {
  const query = new URLSearchParams({ namespace, service }).toString();
  const { answer, problem } = usePolled("instances?", REFRESH_MS, query);
  if (problem !== undefined && problem.status !== 404)
    return `The server accepted the change, but the instance's current state is unknown: ${problem.message}.`;
  if (answer === undefined && problem === undefined) return "Checking the instance…";
  const now = answer?.find(({ id }) => id === instance);
  return drain === undefined ? undrainOutcome(now) : drainOutcome(drain, now);
}
