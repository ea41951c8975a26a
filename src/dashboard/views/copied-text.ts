import { h } from "preact";
import { useState } from "preact/hooks";

export function CopyableText({ text }: { text: string }) {
  const [copied, setCopied] = useState<string | undefined>(undefined);
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setCopied(text);
  };
  return h("div", { class: "copied" }, [
    h("pre", { tabIndex: 0 }, text),
    // Browsers allow clipboard access only over HTTPS or on localhost.
    isSecureContext &&
      h(
        "button",
        { type: "button", onClick: () => void copy() },
        copied === text ? "Copied" : "Copy",
      ),
  ]);
}
