import type { TokenTools } from "../../ports/filter-dependencies.ts";
import { errorText } from "../error-text.ts";

/** See `TokenTools.download`. */
export const download: TokenTools["download"] = async (uri, { timeoutMs, maxBodyBytes }) => {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const response = await fetch(uri, { redirect: "manual", signal });
    const parts: Uint8Array[] = [];
    let length = 0;
    for await (const part of response.body ?? []) {
      length += part.length;
      if (length > maxBodyBytes) return `the response has more than ${maxBodyBytes} bytes`;
      parts.push(part);
    }
    return { status: response.status, headers: [...response.headers], body: Buffer.concat(parts) };
  } catch (error) {
    if (signal.aborted) return `no response within ${timeoutMs} ms`;
    return errorText((error as Error).cause ?? error);
  }
};
