import { h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { RequestError } from "../server.ts";

interface ProblemBannerProps {
  readonly problem: RequestError | undefined;
  readonly hasAnswer: boolean;
  readonly tokenGiven: (token: string) => void;
}

export function ProblemBanner({ problem, hasAnswer, tokenGiven }: ProblemBannerProps) {
  if (problem === undefined) return null;
  if (problem.status === 401) return h(TokenForm, { refusal: problem.message, tokenGiven });
  if (problem.status === 403) {
    return h("section", { class: "banner error", role: "alert" }, [
      h("h2", {}, "Permission denied"),
      h("p", {}, `The server responded: ${problem.message}`),
      h("button", { type: "button", onClick: () => tokenGiven("") }, "Use another token"),
    ]);
  }
  const title =
    problem.status === 0 ? "The server is not responding" : "The server returned an error";
  return h("section", { class: "banner error", role: "alert" }, [
    h("h2", {}, title),
    problem.status !== 0 && h("p", {}, problem.message),
    h(
      "p",
      {},
      hasAnswer
        ? "The data below may be stale. The dashboard retries automatically."
        : "Check that weir server is running. The dashboard retries automatically.",
    ),
  ]);
}

type TokenFormProps = { refusal: string; tokenGiven: (token: string) => void };

function TokenForm({ refusal, tokenGiven }: TokenFormProps) {
  const [token, setToken] = useState("");
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  const wasWrong = refusal.includes("another");
  const submit = (event: Event) => {
    event.preventDefault();
    if (token.trim() !== "") tokenGiven(token.trim());
  };
  return h("form", { class: "token", onSubmit: submit }, [
    h("h1", {}, "This server requires a token"),
    h(
      "p",
      {},
      "Enter a token from the server's --token-file, or create a token with `weir token create --role reader --name NAME --bearer`. The browser keeps the token until you close this tab.",
    ),
    wasWrong && h("p", { class: "refusal", role: "alert" }, "The server rejected this token."),
    h("label", { for: "token" }, "Token"),
    h("input", {
      id: "token",
      ref: input,
      type: "password",
      autocomplete: "off",
      required: true,
      value: token,
      onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
        setToken(currentTarget.value),
    }),
    h("button", { class: "main", type: "submit" }, "Continue"),
  ]);
}
