import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { gatewayConfigFrom } from "../../../src/apps/agent/gateway/config.ts";
import { EXAMPLES } from "../../../src/apps/cli/help/examples.ts";
import { commandPath } from "../../../src/apps/cli/help/help.ts";
import type { ParsedFlags } from "../../../src/apps/cli/programs/programs.ts";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import { devConfigFrom } from "../../../src/apps/dev/config.ts";
import { controllerConfigFrom } from "../../../src/apps/kubernetes/config.ts";
import { commandTree, fullCommandParser } from "../../support/cli/command-tree.ts";
import { variablesOf, wordsOf } from "../../support/cli/example-words.ts";
import { FakeCli } from "../../support/cli/fake-cli.ts";

/** The parser passes setting values through as text. These functions validate them. */
const SETTINGS: Record<
  string,
  (input: { flags: ParsedFlags; env: Record<string, string> }) => unknown
> = {
  server: serverConfigFrom,
  agent: agentConfigFrom,
  capture: agentConfigFrom,
  gateway: gatewayConfigFrom,
  kubernetes: controllerConfigFrom,
  dev: devConfigFrom,
};

/** Parses a line with the real parser, and validates its settings instead of running the command. */
async function parse(line: string): Promise<void> {
  const program = await fullCommandParser();
  for (const command of commandTree(program).filter(({ commands }) => commands.length === 0)) {
    command.action(() => {
      const { config: _file, output: _format, ...flags } = command.opts<ParsedFlags>();
      SETTINGS[command.name()]?.({ flags, env: variablesOf(line) });
    });
  }
  await program.parseAsync(wordsOf(line).slice(1), { from: "user" }).catch((error) => {
    // The parser also throws after printing the requested help.
    if (error.exitCode !== 0) throw error;
  });
}

async function helpOf(path: string): Promise<string> {
  const cli = new FakeCli();
  expect(await cli.run(`${path} --help`.slice("weir ".length))).toBe(0);
  return cli.out;
}

const headingsOf = (help: string) => help.match(/^[A-Z][\w ]+(?=:$)/gm);

const COMMANDS: readonly Command[] = commandTree(await fullCommandParser());

describe("examples", () => {
  test("help examples exist for exactly the visible commands", () => {
    expect(Object.keys(EXAMPLES).sort()).toEqual(COMMANDS.map(commandPath).sort());
  });

  test.each(Object.entries(EXAMPLES))(
    "the examples of %s appear in its help and parse",
    async (path, examples) => {
      const help = await helpOf(path);
      expect([1, 2, 3]).toContain(examples.length);
      for (const [comment, line] of examples) {
        expect(`${wordsOf(line).join(" ")} `).toMatch(new RegExp(`^${path} `));
        expect(wordsOf(line).join(" ")).not.toContain("weir-join-");
        expect(comment).toMatch(/^[A-Z]/);
        expect(help).toContain(`  # ${comment}\n  ${line}\n`);
        await parse(line);
      }
    },
  );

  test.each(["help drain", "drain -h", "stat -wh", "token", "token help create"])(
    "the help of weir %s shows examples",
    async (line) => {
      const cli = new FakeCli();
      await cli.run(line);
      expect(cli.out + cli.said).toContain("Examples:");
    },
  );

  test.each([
    ["weir token make", /unknown command/],
    ["weir services --all", /unknown option/],
    ["weir drain orders", /missing required argument/],
    ["weir members orders", /too many arguments/],
    ["weir rollout start orders", /required option/],
    ["weir drain orders orders-1 --deadline soon", /--deadline/],
    ["weir agent --timeouts-request soon", /timeouts.request/],
    ["weir config server --listen nowhere", /listen/],
    ["weir can policy shop/*", /shell syntax/],
  ])("the check of help examples rejects the invalid command %s", async (line, message) => {
    await expect(parse(line)).rejects.toThrow(message);
  });
});

describe("flags", () => {
  test("every argument and flag has a description", () => {
    const missing = COMMANDS.flatMap((command) =>
      [...command.registeredArguments, ...command.createHelp().visibleOptions(command)]
        .filter(({ description }) => description === "")
        .map((one) => `${commandPath(command)} ${one.name()}`),
    );
    expect(missing).toEqual([]);
  });

  test.each(["server", "agent", "gateway", "kubernetes", "dev"])(
    "weir %s groups all its flags, with the common flags first",
    async (name) => {
      const groups = headingsOf(await helpOf(`weir ${name}`))?.filter((one) =>
        /options/i.test(one),
      );
      expect(groups?.[0]).toBe("Common options");
      expect(groups, "add the new setting to setting-groups.ts").not.toContain("Other options");
    },
  );

  test("a command's help lists its own flags before the connection flags", async () => {
    const help = await helpOf("weir rollout start");
    expect(headingsOf(help)).toEqual([
      "Examples",
      "Arguments",
      "Options",
      "General options",
      "Connection options",
    ]);
    expect(help).toContain("Options:\n  --to ");
  });

  test.each(["agent", "capture", "config agent"])(
    "weir %s accepts internal flags that its help does not list",
    async (name) => {
      expect(await helpOf(`weir ${name}`)).not.toMatch(/--sidecar|Internal/);
      const cli = new FakeCli();
      await cli.run(`${name} --sidecar-port 15003`);
      expect(cli.started[0]?.flags).toEqual({ sidecarPort: "15003" });
    },
  );

  test("the help of a --no- flag describes what the flag turns off", async () => {
    expect(await helpOf("weir gateway")).toMatch(/--no-redirect +do not redirect HTTP requests/);
  });
});
