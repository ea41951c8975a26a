import type { TokenTools } from "../../ports/filter-dependencies.ts";
import { errorText } from "../error-text.ts";
import { sendRequest } from "../http-request.ts";

/** See `TokenTools.download`. */
export const download: TokenTools["download"] = async (uri, { timeoutMs, maxBodyBytes }) => {
  try {
    const response = await sendRequest(uri, { timeoutMs, maxBodyBytes, agent: "environment" });
    const headers = Object.entries(response.headers).map(
      ([name, value]) => [name, String(value)] as const,
    );
    return { ...response, headers };
  } catch (error) {
    return errorText(error);
  }
};
