/** The restricted service of the operation `ways-in`. It appends every request but its probes to a file. */
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";

export interface Arrival {
  /** The request's path without its slash, which names the way that it took. */
  readonly way: string;
  readonly caller: string | undefined;
}

const [file = ""] = process.argv.slice(2);

createServer(({ url = "", headers }, response) => {
  const arrival: Arrival = { way: url.slice(1), caller: headers["x-weir-caller"]?.toString() };
  if (url !== "/healthz") appendFileSync(file, `${JSON.stringify(arrival)}\n`);
  response.end("the secret");
}).listen(8080);

process.once("SIGTERM", () => process.exit(0));
