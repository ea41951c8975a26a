import { h } from "preact";
import { useState } from "preact/hooks";
import type { OperatorChange } from "../model/command-line.ts";
import type { ServiceOverview } from "../model/mesh.ts";
import { formatMoment } from "../model/time-windows.ts";
import { usePolled } from "../polled.ts";

const REFRESH_MS = 5_000;

/** The policies, and when to use each. Source: docs/concepts/balancing.md. */
const POLICIES = [
  ["adaptive", "learns how busy instances are"],
  ["least_request", "the less busy of two instances"],
  ["least_request_full_scan", "the least busy instance"],
  ["peak_ewma", "the faster of two instances"],
  ["round_robin", "each instance in turn"],
  ["weighted_round_robin", "each instance in turn, by weight"],
  ["random", "a random instance, by weight"],
  ["source_hash", "the same client to the same instance"],
] as const;

type BalancingProps = {
  service: ServiceOverview;
  query: string;
  ask: (change: OperatorChange) => void;
};

export function BalancingSection({ service, query, ask }: BalancingProps) {
  const policy = usePolled("policy?", REFRESH_MS, query).answer;
  if (policy === undefined) return null;
  const { balancing: present = "", changedBy, changedAtMs } = policy;
  return h("section", { class: "balancing" }, [
    h("h2", {}, "Balancing"),
    h("p", {}, describe(present, service.balancing)),
    changedAtMs !== undefined &&
      h("p", { class: "quiet" }, `Set by ${changedBy} at ${formatMoment(changedAtMs)}.`),
    // The key discards the form's entries whenever the policy changes, because they were edits of the former policy.
    h(PolicyForm, { key: `${changedAtMs} ${present}`, service, present, ask }),
  ]);
}

type PolicyFormProps = Omit<BalancingProps, "query"> & { present: string };

function PolicyForm({ service, present, ask }: PolicyFormProps) {
  const { namespace, name } = service;
  const [presentName = "", presentParameters = ""] = present.split("?", 2);
  const [chosen, setChosen] = useState(presentName);
  const [given, setParameters] = useState(presentParameters);
  const isListed = presentName === "" || POLICIES.some(([value]) => value === presentName);
  const balancing = chosen === "" || given === "" ? chosen : `${chosen}?${given}`;
  const submit = (event: Event) => {
    event.preventDefault();
    ask({ verb: "policy", namespace, service: name, balancing });
  };
  return h("form", { onSubmit: submit }, [
    h("label", { for: "policy" }, "Policy"),
    h(
      "select",
      {
        id: "policy",
        value: chosen,
        onChange: ({ currentTarget }: { currentTarget: HTMLSelectElement }) =>
          setChosen(currentTarget.value),
      },
      [
        h("option", { value: "" }, "Use the service's default"),
        !isListed && h("option", { value: presentName }, presentName),
        ...POLICIES.map(([value, when]) => h("option", { key: value, value }, `${value}: ${when}`)),
      ],
    ),
    h("label", { for: "parameters" }, "Parameters (optional)"),
    h("input", {
      id: "parameters",
      value: given,
      placeholder: "session=cookie:cart",
      disabled: chosen === "",
      spellcheck: false,
      autocomplete: "off",
      onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
        setParameters(currentTarget.value),
    }),
    h("button", { type: "submit", disabled: balancing === present }, "Change…"),
  ]);
}

/** An operator's `policy` overrides the `registered` default. */
function describe(policy: string, registered: string) {
  if (policy !== "") return ["An operator set the policy ", h("code", {}, policy), "."];
  if (registered !== "")
    return ["The instances registered the default policy ", h("code", {}, registered), "."];
  return "No policy is set. Each agent uses its own default, which is adaptive unless configured otherwise.";
}
