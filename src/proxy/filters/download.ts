import { sendHttpRequest } from "../../shared/http/http-request.ts";
import { errorText } from "../../shared/network/error-text.ts";
import type { JwtKeyProvider } from "./filter-dependencies.ts";

export const downloadUrl: JwtKeyProvider["download"] = async (uri, { timeoutMs, maxBodyBytes }) => {
  try {
    const response = await sendHttpRequest(uri, { timeoutMs, maxBodyBytes, usesProxy: true });
    const headers = Object.entries(response.headers).map(
      ([name, value]) => [name, String(value)] as const,
    );
    return { ...response, headers };
  } catch (error) {
    return errorText(error);
  }
};
