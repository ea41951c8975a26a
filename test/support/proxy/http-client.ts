import { request as httpRequest, type IncomingMessage, type ServerResponse } from "node:http";

/** A response as a client received it. */
export interface TestResponse {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}

export interface TestRequestOptions {
  readonly method?: string;
  readonly path?: string;
  readonly headers?: Record<string, string>;
  readonly body?: string | Buffer;
}

/** Sends one request to a proxy, on a new connection. */
export function sendRequestTo(
  proxy: { readonly port: number },
  { method = "GET", path = "/", headers, body }: TestRequestOptions = {},
) {
  return new Promise<TestResponse>((resolve, reject) => {
    const request = httpRequest({
      port: proxy.port,
      host: "127.0.0.1",
      method,
      path,
      headers: { host: "orders.weir", ...headers },
      agent: false,
    });
    request.on("error", reject);
    request.on("response", (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => {
        const { statusCode: status = 0, headers: answered } = response;
        resolve({ status, headers: answered, body: Buffer.concat(chunks).toString() });
      });
    });
    request.end(body);
  });
}

/** Responds with the received request, as JSON. */
export function echoRequestAsJson(request: IncomingMessage, response: ServerResponse): void {
  const chunks: Buffer[] = [];
  request.on("data", (chunk: Buffer) => chunks.push(chunk));
  request.on("end", () => {
    const { method, url, headers } = request;
    const body = Buffer.concat(chunks).toString();
    response.end(JSON.stringify({ method, url, headers, body }));
  });
}
