import { h } from "preact";
import { useState } from "preact/hooks";

export function CopyableText({ text }: { text: string }) {
  const [isCopied, setIsCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setIsCopied(true);
  };
  return h("div", { class: "copied" }, [
    h("pre", { tabIndex: 0 }, text),
    // Browsers allow clipboard access only over HTTPS or on localhost.
    isSecureContext &&
      h("button", { type: "button", onClick: () => void copy() }, isCopied ? "Copied" : "Copy"),
  ]);
}
