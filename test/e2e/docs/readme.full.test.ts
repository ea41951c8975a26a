import { expect, test } from "vitest";
import { shellCommandsIn } from "../../support/docs/text-fences.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { freshClone } from "../../support/programs/fresh-clone.ts";
import { terminalEnvironment } from "../../support/programs/npm.ts";

/** The README as a newcomer follows it: in a fresh clone, by copy and paste, on the ports that it names. */

/** Long enough to install all packages on a busy machine. */
const START_TIMEOUT_MS = 600_000;
const TIMEOUT_MS = 2 * START_TIMEOUT_MS;

test(
  "every command of the README works, one after another",
  async () => {
    // grpcurl.full.test.ts runs the grpcurl commands.
    const [start = "", ...commands] = shellCommandsIn("README.md").filter(
      (code) => !code.includes("grpcurl"),
    );
    const options = { cwd: freshClone(), env: terminalEnvironment(), detached: true };
    const mesh = new RunningProcess("bash", ["-c", start], options);
    try {
      await mesh.line(/Weir is up/, { timeoutMs: START_TIMEOUT_MS });
      const script = [...commands, "kill %2; wait"].join("\necho ---\n");
      const terminal = new RunningProcess("bash", ["-m", "-c", script], options);
      expect(await terminal.exited).toBe(0);
      const [, balanced = "", afterStop = ""] =
        /^([\s\S]*?)^---\n([\s\S]*?)^---\n/m.exec(terminal.stdout) ?? [];
      const answers = (text: string) => text.match(/^hello from \d+$/gm) ?? [];
      expect(answers(balanced)).toHaveLength(6);
      expect(balanced.match(/ healthy /g)).toHaveLength(2);
      expect(answers(afterStop)).toHaveLength(6);
    } finally {
      await mesh.end("SIGINT");
    }
  },
  TIMEOUT_MS,
);
