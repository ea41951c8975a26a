import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";

const canRun = ["python3", "bash"].every((tool) => spawnSync(tool, ["--version"]).status === 0);

/** A script that runs a command as a shell job in a new terminal. Each step waits for output, then types or resizes. */
const USER = `
import fcntl, json, os, pty, select, struct, sys, termios
pid, terminal = pty.fork()
if pid == 0:
    # The shell waits only for the agent to stop, and the program may stop later.
    stopped = 'until ps -o stat= -p $(cat pid) | grep T; do sleep 0.05; done'
    script = f'set -m; "$@"; code=$?; if [ $code = 148 ]; then echo "suspended: $({stopped})"; fg >/dev/null; code=$?; fi; echo "exit $code."'
    os.execvp("bash", ["bash", "-c", script, "bash"] + sys.argv[2:])
said = b""
for text, keys in json.loads(sys.argv[1]):
    while text.encode() not in said:
        if not select.select([terminal], [], [], 120)[0]: sys.exit(f"The terminal never showed {text!r}.")
        more = os.read(terminal, 4096)
        os.write(1, more)
        said += more
    if keys == "resize": fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 30, 111, 0, 0))
    else: os.write(terminal, keys.encode())`;

/**
 * A script that echoes input lines. After the line "prompt", it reads from /dev/tty, as a password prompt does. A thread
 * reports signals, because Python postpones the handler of a signal that arrives just before a read until the read returns.
 */
const PROGRAM = `
import os, signal, sys, threading
say = lambda text: os.write(1, (text + "\\n").encode())
open("pid", "w").write(str(os.getpid()))
signals = [signal.SIGWINCH, signal.SIGINT]
for number in signals: signal.signal(number, lambda *_: None)
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
def report():
    while True: say("interrupted" if signal.sigwait(signals) == signal.SIGINT else f"{os.get_terminal_size().columns} columns")
threading.Thread(target=report, daemon=True).start()
say("reading")
for line in iter(sys.stdin.readline, ""):
    if line == "prompt\\n": say("secret " + open("/dev/tty").readline().strip())
    elif line == "quit\\n": sys.exit(5)
    else: say("heard " + line.strip())`;

async function runInTerminal(
  flags: readonly string[],
  steps: readonly (readonly [string, string])[],
) {
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const plane = ["--control-plane", `127.0.0.1:${await freePort()}`];
  const weir = [process.execPath, WEIR_BUNDLE_PATH, "agent", ...ports, ...plane, ...flags];
  const args = ["-c", USER, JSON.stringify(steps), ...weir, "--", "python3", "-c", PROGRAM];
  const user = new RunningProcess("python3", args, { cwd: scratchFolder() });
  expect(await user.exited, user.stdout + user.stderr).toBe(0);
  return user.stdout;
}

const ORDINARY = [
  ["reading", "one\n"],
  ["heard one", "resize"],
  ["111 columns", "\x1a"],
  ["suspended: T", "two\n"],
] as const;

test.skipIf(!canRun)(
  "a service run by an agent reads terminal input, and receives resizes, Ctrl-Z and Ctrl-C",
  async () => {
    const joins = ["--service", "orders", "--port", `${await freePort()}`];
    const said = await runInTerminal(joins, [
      ...ORDINARY,
      ["heard two", "\x03"],
      ["interrupted", "quit\n"],
      ["exit 5.", ""],
    ]);
    expect(said.match(/interrupted/g)).toHaveLength(1);
  },
);

test.skipIf(!canRun).each([false, true])(
  "a program that shares the agent's terminal can read /dev/tty and receives Ctrl-C once (is a service: %s)",
  async (isService) => {
    const joins = ["--service", "orders", "--port", `${await freePort()}`, "--share-terminal"];
    const said = await runInTerminal(
      [...(isService ? joins : []), "--stop-timeout", "100ms"],
      [
        ...ORDINARY,
        ["heard two", "\x03"],
        ["interrupted", "prompt\nword\n"],
        ["secret word", "quit\n"],
        ["exit 5.", ""],
      ],
    );
    expect(said.match(/interrupted/g)).toHaveLength(1);
  },
);
