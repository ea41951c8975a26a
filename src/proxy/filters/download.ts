import { sendRequest } from "../../shared/http/http-request.ts";
import { errorText } from "../../shared/network/error-text.ts";
import type { JwtKeyTools } from "./filter-dependencies.ts";

export const downloadUrl: JwtKeyTools["download"] = async (uri, { timeoutMs, maxBodyBytes }) => {
  try {
    const response = await sendRequest(uri, { timeoutMs, maxBodyBytes, usesProxy: true });
    const headers = Object.entries(response.headers).map(
      ([name, value]) => [name, String(value)] as const,
    );
    return { ...response, headers };
  } catch (error) {
    return errorText(error);
  }
};
