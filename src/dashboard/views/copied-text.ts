import { h } from "preact";
import { useState } from "preact/hooks";

/** A command, with a button that copies it. */
export function CopiedText({ text }: { text: string }) {
  const [isCopied, setIsCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setIsCopied(true);
  };
  return h("div", { class: "copied" }, [
    h("pre", { tabIndex: 0 }, text),
    // Browsers give pages the clipboard only over TLS or from this machine.
    isSecureContext &&
      h("button", { type: "button", onClick: () => void copy() }, isCopied ? "Copied" : "Copy"),
  ]);
}
