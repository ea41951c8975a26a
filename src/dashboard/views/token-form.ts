import { h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { cleanToken, whyNoToken } from "../model/token.ts";
import { hasToken } from "../server.ts";
import { withCode } from "./parts.ts";

/** `refusal` is the text of the server's 401 response. */
type TokenFormProps = { refusal: string; tokenGiven: (token: string) => void };

export function TokenForm({ refusal, tokenGiven }: TokenFormProps) {
  const [mistake, setMistake] = useState<string | undefined>(undefined);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    const token = cleanToken(input.current?.value ?? "");
    const why = whyNoToken(token);
    if (why === undefined) tokenGiven(token);
    else input.current?.select();
    setMistake(why);
  };
  const reason = mistake ?? (hasToken() && `The server rejected this token: ${refusal}`);
  return h("form", { class: "token", onSubmit: submit }, [
    h("h1", {}, "This server requires a token"),
    h(
      "p",
      {},
      withCode(
        "Enter a token from the server's `--token-file`, or create a token with `weir token create --role reader --name NAME --bearer`. The browser keeps the token until you sign out or close this tab.",
      ),
    ),
    reason && h("p", { class: "refusal", role: "alert" }, withCode(reason)),
    h("label", { for: "token" }, "Token"),
    h("input", { id: "token", ref: input, type: "password", autocomplete: "off", required: true }),
    h("button", { class: "main", type: "submit" }, "Continue"),
  ]);
}
