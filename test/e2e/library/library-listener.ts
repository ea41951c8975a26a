import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Stage } from "../harness/stage.ts";
import type { ClientAnswer, ClientCommand, ClientReport } from "./library-protocol.ts";

const CLIENT_FILE = fileURLToPath(new URL("library-client.ts", import.meta.url));

/** Controls the client process of the `library` run over IPC. */
export class LibraryClient {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  static async start(stage: Stage, controlPlane: string): Promise<LibraryClient> {
    const { child } = stage.script("client", CLIENT_FILE, [controlPlane]);
    let output = "";
    child.stdout?.on("data", (text) => {
      output += String(text);
    });
    await waitUntil("the client is connected", () => output.includes("connected"));
    return new LibraryClient(child);
  }

  send(command: ClientCommand): void {
    this.#child.send(command);
  }

  /** Returns the instances that responded since the previous call of this method. */
  async names(): Promise<readonly string[]> {
    const answer = await this.#ask({ do: "names" });
    return answer.is === "names" ? answer.names : [];
  }

  async finish(): Promise<ClientReport> {
    const answer = await this.#ask({ do: "finish" });
    if (answer.is !== "report") throw new Error("the client did not report");
    return answer.report;
  }

  #ask(command: ClientCommand): Promise<ClientAnswer> {
    return new Promise((resolve, reject) => {
      const ended = () => reject(new Error("the client ended"));
      this.#child.once("exit", ended);
      this.#child.once("message", (answer: ClientAnswer) => {
        this.#child.off("exit", ended);
        resolve(answer);
      });
      this.#child.send(command);
    });
  }
}
