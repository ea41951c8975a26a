/** Checks over HTTP/2 whether a proxy already reaches its backends. */
import { connect } from "node:http2";
import { HOST } from "./subject.ts";

/** @returns whether a backend answered, with any status. Weir's own answers have a reason header. */
export function relaysHttp2(address: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const session = connect(`http://${address}`);
    session.on("error", reject);
    const stream = session.request({ ":path": "/", ":authority": HOST });
    stream.on("error", reject);
    stream.on("response", (headers) => {
      session.destroy();
      resolve(headers["x-weir-reason"] === undefined);
    });
    stream.end();
  });
}
