import { h } from "preact";
import { useState } from "preact/hooks";
import type { OperatorChange } from "../model/command-line.ts";
import type { ServiceOverview } from "../model/mesh.ts";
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
  const present = policy?.balancing ?? "";
  const { namespace, name } = service;
  const [wanted, setWanted] = useState<string | undefined>(undefined);
  const [presentName = "", presentParameters = ""] = present.split("?", 2);
  const [parameters, setParameters] = useState<string | undefined>(undefined);
  const chosen = wanted ?? presentName;
  const given = parameters ?? presentParameters;
  const balancing = chosen === "" || given === "" ? chosen : `${chosen}?${given}`;
  const submit = (event: Event) => {
    event.preventDefault();
    ask({ verb: "policy", namespace, service: name, balancing });
  };
  return h("section", { class: "balancing" }, [
    h("h2", {}, "Balancing"),
    h("p", {}, describe(present, service.balancing)),
    policy?.changedAtMs !== undefined &&
      h(
        "p",
        { class: "quiet" },
        `Set by ${policy.changedBy} on ${new Date(policy.changedAtMs).toLocaleString("en-GB")}.`,
      ),
    h("form", { onSubmit: submit }, [
      h("label", { for: "policy" }, "Policy"),
      h(
        "select",
        {
          id: "policy",
          value: chosen,
          onChange: ({ currentTarget }: { currentTarget: HTMLSelectElement }) =>
            setWanted(currentTarget.value),
        },
        [
          h("option", { value: "" }, "Use the service's default"),
          ...POLICIES.map(([value, when]) =>
            h("option", { key: value, value }, `${value}: ${when}`),
          ),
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
    ]),
  ]);
}

/** An operator's `policy` overrides the `registered` default. */
function describe(policy: string, registered: string) {
  if (policy !== "") return ["An operator set the policy ", h("code", {}, policy), "."];
  if (registered !== "")
    return ["The instances registered the default policy ", h("code", {}, registered), "."];
  return "No policy is set. Each agent uses its own default, which is adaptive unless configured otherwise.";
}
