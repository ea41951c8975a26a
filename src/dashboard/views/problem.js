import { h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

/**
 * Why there is no newer answer, and what to do.
 * @param {{ problem: import("../server.js").Refusal | undefined, hasAnswer: boolean, tokenGiven: (token: string) => void }} props
 */
export function Problem({ problem, hasAnswer, tokenGiven }) {
  if (problem === undefined) return null;
  if (problem.status === 401) return h(TokenForm, { refusal: problem.message, tokenGiven });
  if (problem.status === 403) {
    return h("section", { class: "banner error", role: "alert" }, [
      h("h2", {}, "You may not see this"),
      h("p", {}, `The server says: ${problem.message}`),
      h("button", { type: "button", onClick: () => tokenGiven("") }, "Use another token"),
    ]);
  }
  const title = problem.status === 0 ? "The server does not answer" : "The server has a problem";
  return h("section", { class: "banner error", role: "alert" }, [
    h("h2", {}, title),
    problem.status !== 0 && h("p", {}, problem.message),
    h(
      "p",
      {},
      hasAnswer
        ? "What you see is from before. This page goes on asking, and continues by itself."
        : "Is `weir server` running? This page goes on asking, and continues by itself.",
    ),
  ]);
}

/** @param {{ refusal: string, tokenGiven: (token: string) => void }} props */
function TokenForm({ refusal, tokenGiven }) {
  const [token, setToken] = useState("");
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  useEffect(() => input.current?.focus(), []);
  const wasWrong = refusal.includes("another");
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    if (token.trim() !== "") tokenGiven(token.trim());
  };
  return h("form", { class: "token", onSubmit: submit }, [
    h("h1", {}, "This server asks for a token"),
    h(
      "p",
      {},
      "Enter one of `weir token create --role reader --name NAME --bearer`, or from the server's --token-file. The browser keeps it until you close this tab.",
    ),
    wasWrong &&
      h("p", { class: "refusal", role: "alert" }, "The server does not accept this token."),
    h("label", { for: "token" }, "Token"),
    h("input", {
      id: "token",
      ref: input,
      type: "password",
      autocomplete: "off",
      required: true,
      value: token,
      onInput: (/** @type {{ currentTarget: HTMLInputElement }} */ { currentTarget }) =>
        setToken(currentTarget.value),
    }),
    h("button", { class: "main", type: "submit" }, "Continue"),
  ]);
}
